/** An upper bound on the entries of an export: tombstones are counted but not sent. */
export const TOTAL_HEADER = 'x-skerry-total'

/** The number of entries missing from an export because they are damaged on disk. */
export const DAMAGED_HEADER = 'x-skerry-damaged'

/**
 * Orders the concurrent requests of an import: the import's name and the request's number, from 0. A node that
 * supports it echoes the header.
 */
export const PLACE_HEADER = 'x-skerry-import'
