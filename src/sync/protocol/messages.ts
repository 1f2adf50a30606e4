import type { Packable } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import type { Position } from '../../store/store.ts'
import type { Offer } from './sharing.ts'

/** The newest version of the link protocol that this release supports. Peers use the highest version in common. */
export const PROTOCOL = 1
/** The oldest version of the link protocol that this release supports. */
export const OLDEST_PROTOCOL = 1

/**
 * Optional extensions of the replication protocol. Each is used only if the peer supports it.
 * - `withheld`: nodes report how many versions they have quarantined for an operator's review
 * - `progress`: nodes report their progress during anti-entropy repair
 * - `had`: repair messages mark the entries that the receiver stored in the past
 * - `paths`: paths may contain any character
 * - `copy`: a repair may copy all entries instead of comparing hash trees
 * - `receipts`: nodes report which version of a setting they have applied
 */
export const FEATURES = ['withheld', 'progress', 'had', 'paths', 'copy', 'receipts'] as const

/** The protocol extension by which a follower asks its leader to announce changes of the leader's address. */
export const FOLLOWS = 'relocation'

/** True if the sender of a hello lists the protocol extension. */
export function supports(
  hello: Pick<Hello, 'features'>,
  feature: (typeof FEATURES)[number],
): boolean {
  return hello.features?.includes(feature) === true
}

/** The first message each way: the sender's identity and offered keys. */
export interface Hello {
  readonly kind: 'hello'
  readonly oldest: number
  readonly newest: number
  readonly nodeId: string
  readonly epoch: string
  readonly run: string
  readonly durable: boolean
  /** The paths and globs that replicate in both directions. Sent for older nodes, which ignore the field `offer`. */
  readonly keys: readonly string[]
  /** The sender's wall time in nanoseconds, corrected for known clock skew. Older nodes depend on this field. */
  readonly clock: bigint
  /** Receive window: the limit on unacknowledged bytes of changes. */
  readonly window: number
  /** The former epochs (identities) of the sender's change feed that ended without data loss, newest first. */
  readonly previousEpochs: readonly string[]
  /** True if the sender accepts large data in parts; omitted by older nodes. */
  readonly parts?: boolean | undefined
  /** True if the sender accepts node reports. */
  readonly reports?: boolean | undefined
  /** The sender's protocol extensions, see {@link FEATURES}; omitted by older nodes. */
  readonly features?: readonly string[] | undefined
  /** The paths and globs that the sender offers to replicate, each with its direction. Older nodes omit this. */
  readonly offer?: Offer | undefined
  /** True if the sender offers to replicate only some of its paths, as the receiver's token has limited rights. */
  readonly bounded?: boolean | undefined
  /** Keys to replicate before all others; omitted by older nodes. */
  readonly first?: readonly string[] | undefined
}

/**
 * The message that tells how far the sender has merged the receiver's change feed, so that the stream can resume there.
 */
export interface Resume {
  readonly kind: 'resume'
  /**
   * How far the sender has merged the receiver's change feed, for each replicated path pattern. A position from an
   * earlier epoch of the feed can't be resumed, but can reveal a rollback.
   */
  readonly positions: readonly (Position | undefined)[]
  /** The furthest position in the receiver's feed that the sender has seen; omitted by older nodes. */
  readonly seen?: Position | undefined
}

/** The message that starts a node's change stream. `resumed` flags the globs that need no anti-entropy repair. */
export interface Stream {
  readonly kind: 'stream'
  readonly start: number
  readonly resumed: readonly boolean[]
  /** The sender's GC horizon (the stamp of its newest purged tombstone) for each shared key. */
  readonly horizons: readonly bigint[]
  /**
   * One flag per replicated path or glob. True if the receiver may have missed deletes there, and the sender has
   * already purged their tombstones.
   */
  readonly doubted: readonly boolean[]
}

/**
 * A batch of the sender's changes after `since` up to `upTo`. It omits paths that are not shared, and changes that came
 * from the receiver.
 */
export interface Changes {
  readonly kind: 'changes'
  readonly since: number
  readonly upTo: number
  readonly entries: readonly Entry[]
  /**
   * The positions in `entries` of writes that could resurrect deleted data. These are the sender's own old writes,
   * already acknowledged by some node. That node may have deleted them since. Omitted if there are none.
   */
  readonly heard?: readonly number[] | undefined
  /** The highest sequence number covered by an out-of-order message. Such a message can't advance `upTo`. */
  readonly reached?: number | undefined
}

/** A message confirming that its sender has durably stored the other node's changes up to sequence `upTo`. */
export interface Ack {
  readonly kind: 'ack'
  readonly upTo: number
  /** The sender's own newest sequence number. */
  readonly seq: number
  /** Paths whose versions the sender stores but hides from readers. They are future-dated or may undo a delete. */
  readonly aside: readonly string[]
}

/** Requests a pong, and carries the sender's wall clock. */
export interface Ping {
  readonly kind: 'ping'
  readonly clock: bigint
}

export interface Pong {
  readonly kind: 'pong'
  readonly clock: bigint
  /** The sender's time as corrected by its leader or peers; omitted by older nodes. */
  readonly time?: bigint | undefined
}

/**
 * An anti-entropy request to compare one level of a hash tree. It carries the sender's hashes of the children of
 * `parents`, or the hash of the root.
 */
export interface Compare {
  readonly kind: 'compare'
  readonly id: number
  /** The position of the compared path or glob in the list of keys that both nodes replicate. */
  readonly key: number
  readonly level: number
  /** True if the compared hashes exclude tombstones, since nodes purge tombstones at different times. */
  readonly live: boolean
  readonly parents: readonly number[]
  readonly sums: Uint8Array
}

/** The response to `compare`: the differing tree nodes, each with the responder's number of entries. */
export interface Compared {
  readonly kind: 'compared'
  readonly id: number
  readonly differing: readonly (readonly [index: number, count: number])[]
}

/** A repair request with a short summary of each of the sender's versions in a range of path hashes. */
export interface Items {
  readonly kind: 'items'
  readonly id: number
  readonly key: number
  readonly from: string
  readonly to: string
  readonly items: Uint8Array
}

/** A request for the next page of a peer's entries. A node without data sends it to make its initial copy. */
export interface Copy {
  readonly kind: 'copy'
  readonly id: number
  readonly key: number
  /** The paging cursor: the field `upTo` of the previous response; empty for the first page. */
  readonly after: string
}

/** The entries sent in an anti-entropy repair. The other fields help the receiver avoid undoing deletes. */
export interface RepairEntries {
  readonly entries: readonly Entry[]
  /** Indexes in `entries` of the sender's own writes that no peer has acknowledged. */
  readonly fresh: readonly number[]
  /** Positions in `entries` of versions that the receiver has stored before. Omitted if unknown or not needed. */
  readonly had?: readonly number[] | undefined
  /** The sender's latest sequence number when it read this message's entries. Older releases omit this field. */
  readonly seq?: number | undefined
}

/** The response to the repair requests `items` and `copy`. It carries the versions that the requester lacks. */
export interface Entries extends RepairEntries {
  readonly kind: 'entries'
  readonly id: number
  /** The path hashes of the versions that the responder lacks. */
  readonly wanted: readonly string[]
  /** The path hash at which the range covered by this repair response ends. */
  readonly upTo: string
}

/** A repair request with the versions that the receiver has asked for. */
export interface Push extends RepairEntries {
  readonly kind: 'push'
  readonly id: number
  readonly key: number
}

/** The response to `push`, once the versions are durable. */
export interface Pushed {
  readonly kind: 'pushed'
  readonly id: number
}

/** A message saying that anti-entropy repair of one replicated path or glob has finished in both directions. */
export interface Repaired {
  readonly kind: 'repaired'
  readonly key: number
}

/**
 * A message by which the sender confirms that it knows how far the receiver has purged tombstones. The sender's changes
 * after `seq` therefore can't resurrect deleted entries.
 */
export interface Settled {
  readonly kind: 'settled'
  readonly key: number
  readonly seq: number
  /** Echoes the timestamp up to which the receiver has purged tombstones. Nodes of older releases omit it. */
  readonly stamp?: bigint | undefined
}

/**
 * A message announcing that the sender has purged tombstones up to `stamp`. The receiver may have missed those deletes.
 * So the sender quarantines old entries from the receiver until this message is confirmed.
 */
export interface HorizonRaised {
  readonly kind: 'horizon'
  readonly key: number
  readonly stamp: bigint
}

/** A message that lists the nodes permanently removed by an operator, each with the time of its removal. */
export interface Forget {
  readonly kind: 'forget'
  readonly nodes: readonly (readonly [nodeId: string, since: bigint])[]
}

/** A message with one piece of a large value. All pieces are sent before the entry that the value belongs to. */
export interface Part {
  readonly kind: 'part'
  /** The hash of the complete value that this piece belongs to. */
  readonly id: string
  /** The encoded size of the whole value, in bytes. */
  readonly total: number
  /** Byte offset of this piece. */
  readonly at: number
  readonly bytes: Uint8Array
}

/** The response to `part`: the number of bytes of the large value that were received so far, over any link. */
export interface PartReceived {
  readonly kind: 'part-received'
  readonly id: string
  readonly upTo: number
}

/** Gossiped health reports of nodes, as JSON: the sender's own and relayed ones. */
export interface Reports {
  readonly kind: 'reports'
  readonly reports: readonly string[]
}

/** A message that tells a peer how many of its writes are quarantined, because they might undo a delete. */
export interface WithheldReport {
  readonly kind: 'withheld'
  readonly count: number
  /** A few example paths of the entries that the sender has quarantined for operator review. */
  readonly named: readonly string[]
}

/** A message that tells a peer how many entries the sender's anti-entropy repair has covered so far. */
export interface ProgressReport {
  readonly kind: 'progress'
  readonly key: number
  readonly done: number
  readonly total: number
}

/** A leader's announcement of its new address. */
export interface Relocation {
  readonly kind: 'relocation'
  /** The time of this address announcement, by the leader's clock. Also serves as the announcement's id. */
  readonly stamp: bigint
  /** The new address; undefined withdraws an earlier announcement. */
  readonly url: string | undefined
  /** The node id that followers should expect at the leader's new address. */
  readonly node: string
}

/** A follower's reply to its leader's announcement of a new address: it has saved the address, or refuses it. */
export interface RelocationAnswer {
  readonly kind: 'relocation-answer'
  readonly stamp: bigint
  /** The follower's reason for refusing the leader's new address; undefined if the follower saved the address. */
  readonly refusal: string | undefined
}

/**
 * Lists the versions of settings that the sender has applied or refused. Sent only to peers that support `receipts`.
 */
export interface ReceiptList {
  readonly kind: 'receipts'
  /** The encoded list of setting versions that the sender applied or refused. The rollouts feature validates it. */
  readonly receipts: Packable
}

export interface Deflated {
  readonly kind: 'deflated'
  readonly bytes: Uint8Array
}

/** The sender's reason for closing the link. */
export interface Bye {
  readonly kind: 'bye'
  readonly code: string
  readonly message: string
}

/** A message for the node as a whole, as opposed to the replication over one link. */
export type NodeMessage = Forget | Reports | Relocation | RelocationAnswer | ReceiptList

const NODE_KINDS: ReadonlySet<Message['kind']> = new Set<NodeMessage['kind']>([
  'forget',
  'reports',
  'relocation',
  'relocation-answer',
  'receipts',
])

export function isNodeMessage(message: Message): message is NodeMessage {
  return NODE_KINDS.has(message.kind)
}

export type Message =
  | NodeMessage
  | Hello
  | Resume
  | Stream
  | Changes
  | Ack
  | Ping
  | Pong
  | Compare
  | Compared
  | Items
  | Entries
  | Push
  | Pushed
  | Repaired
  | Bye
  | Settled
  | HorizonRaised
  | Part
  | PartReceived
  | WithheldReport
  | ProgressReport
  | Copy
  | Deflated
