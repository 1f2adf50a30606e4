/** HTTP header that names the responding node. It tells Skerry's responses apart from those of other servers. */
export const NODE_HEADER = 'x-skerry-node'

/**
 * HTTP header in which a client sends an end marker of its choice. The node echoes the marker in this header and as the
 * last line of a streamed response. The client can thus detect truncation, which some proxies hide.
 */
export const END_HEADER = 'x-skerry-end'

/** The number of entries that a delete has removed. */
export const DELETED_HEADER = 'skerry-deleted'

/** Set to `unconfirmed` on a scan of events while the registry is unreachable: the node may not know all members. */
export const MEMBERS_HEADER = 'skerry-members'

/** Set on a backup by a node that accepts a confirmation once the backup is stored. */
export const CONFIRM_HEADER = 'skerry-confirm'
