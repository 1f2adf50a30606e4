/** Names the responding node, so that another server's page is not mistaken for a node's response. */
export const NODE_HEADER = 'x-skerry-node'

/**
 * A marker chosen by the client; the node repeats it in this header and as the last line of a streamed response. It
 * reveals truncation, which some proxies hide.
 */
export const END_HEADER = 'x-skerry-end'
