/**
 * Names the responding node, so that another server's page is not mistaken for a node's response.
 */
export const NODE_HEADER = 'x-skerry-node'

/**
 * A marker chosen by the client; the node repeats it in this header and as the last line of a streamed response. It
 * reveals truncation, which some proxies hide.
 */
export const END_HEADER = 'x-skerry-end'

/** An upper bound on the entries of an export: tombstones are counted but not sent. */
export const TOTAL_HEADER = 'x-skerry-total'

/** The number of entries missing from an export because they are damaged on disk. */
export const DAMAGED_HEADER = 'x-skerry-damaged'

/**
 * Orders the concurrent requests of an import: the import's name and the request's number, from 0. A node that
 * supports it echoes the header.
 */
export const PLACE_HEADER = 'x-skerry-import'
