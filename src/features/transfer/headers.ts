/** The HTTP header with the expected number of entries in an export. It may include deleted entries. */
export const TOTAL_HEADER = 'x-skerry-total'

/** The HTTP header with the number of entries that an export omits because they are damaged on disk. */
export const DAMAGED_HEADER = 'x-skerry-damaged'

/**
 * The HTTP header that orders the concurrent requests of an import. Its value is the import's id and the request's
 * number, counted from 0. A node echoes the header, which shows that no proxy has dropped it.
 */
export const PLACE_HEADER = 'x-skerry-import'
