/** HTTP header with an upper bound on the number of exported entries. The bound also counts deleted entries. */
export const TOTAL_HEADER = 'x-skerry-total'

/** The number of entries missing from an export because they are damaged on disk. */
export const DAMAGED_HEADER = 'x-skerry-damaged'

/**
 * The HTTP header that orders the concurrent requests of an import. Its value is the import's id and the request's
 * number, counted from 0. A node echoes the header to show that it supports ordering.
 */
export const PLACE_HEADER = 'x-skerry-import'
