import type { Packable } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import type { Position } from '../../store/store.ts'
import type { Offer } from './sharing.ts'

/** The newest version of the link protocol that this release supports. Peers use the highest version in common. */
export const PROTOCOL = 1
/** The oldest version of the link protocol that this release supports. */
export const OLDEST_PROTOCOL = 1

/**
 * Protocol extensions, used only with peers that list them:
 * - `withheld`: counts of withheld versions
 * - `progress`: progress of a repair
 * - `had`: marks on repaired entries that the receiver once had
 * - `paths`: paths with any character
 * - `copy`: a full copy instead of a comparison
 * - `receipts`: the versions of settings that a node has applied
 */
export const FEATURES = ['withheld', 'progress', 'had', 'paths', 'copy', 'receipts'] as const

/** The feature that a node lists only to its leader, to receive announcements of a move. */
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
  /** The two-way keys, for older nodes that don't read `offer`. */
  readonly keys: readonly string[]
  /** The sender's corrected wall time in nanoseconds, which older nodes rely on. */
  readonly clock: bigint
  /** Receive window: the limit on unacknowledged bytes of changes. */
  readonly window: number
  /** The sender's former epochs that ended without data loss, newest first. */
  readonly previousEpochs: readonly string[]
  /** True if the sender accepts large data in parts; omitted by older nodes. */
  readonly parts?: boolean | undefined
  /** True if the sender accepts node reports. */
  readonly reports?: boolean | undefined
  /** The sender's protocol extensions, see {@link FEATURES}; omitted by older nodes. */
  readonly features?: readonly string[] | undefined
  /** The offered keys with their directions; omitted by older nodes. */
  readonly offer?: Offer | undefined
  /** True if the receiver's rights limit the offer. */
  readonly bounded?: boolean | undefined
  /** Keys to replicate before all others; omitted by older nodes. */
  readonly first?: readonly string[] | undefined
}

/** The sender's checkpoints in the receiver's feed, one for each shared key, in order. */
export interface Resume {
  readonly kind: 'resume'
  /** Positions in a former epoch of the receiver can't be resumed from, but can reveal a rollback. */
  readonly positions: readonly (Position | undefined)[]
  /** The receiver's high watermark as seen by the sender; omitted by older nodes. */
  readonly seen?: Position | undefined
}

/** The start of the sender's stream, and which shared keys resume without a repair. */
export interface Stream {
  readonly kind: 'stream'
  readonly start: number
  readonly resumed: readonly boolean[]
  /** The sender's GC horizon for each shared key. */
  readonly horizons: readonly bigint[]
  /** A flag for each shared key: true if the sender treats the receiver as a stale peer. */
  readonly doubted: readonly boolean[]
}

/**
 * The sender's changes after `since` up to `upTo`, without those that the receiver does not share or has sent itself.
 */
export interface Changes {
  readonly kind: 'changes'
  readonly since: number
  readonly upTo: number
  readonly entries: readonly Entry[]
  /**
   * Indexes in `entries` of the sender's writes from before the link that some peer acknowledged, and so may have
   * been deleted since. Omitted if there are none.
   */
  readonly heard?: readonly number[] | undefined
  /** The sequence number reached, if beyond `upTo`: the frame overtakes a large entry or a backlog. */
  readonly reached?: number | undefined
}

/** Acknowledges that the receiver's changes up to `upTo` are durable at the sender. */
export interface Ack {
  readonly kind: 'ack'
  readonly upTo: number
  /** The sender's own newest sequence number. */
  readonly seq: number
  /** Acknowledged paths whose versions are deferred or withheld at the sender. */
  readonly aside: readonly string[]
}

/** Requests a pong, and carries the sender's wall clock. */
export interface Ping {
  readonly kind: 'ping'
  readonly clock: bigint
}

export interface Pong {
  readonly kind: 'pong'
  /** The sender's wall clock. */
  readonly clock: bigint
  /** The sender's time as corrected by its leader or peers; omitted by older nodes. */
  readonly time?: bigint | undefined
}

/** Digests of the children of `parents` in a shared key's hash tree; of the root at level 0. */
export interface Compare {
  readonly kind: 'compare'
  readonly id: number
  /** Index of the shared key. */
  readonly key: number
  readonly level: number
  /** True if tombstones are left out, since nodes collect them at different times. */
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

/** Summaries of the sender's versions in a range of path hashes; see `repair/items.ts`. */
export interface Items {
  readonly kind: 'items'
  readonly id: number
  readonly key: number
  readonly from: string
  readonly to: string
  readonly items: Uint8Array
}

/** Requests one page of a full copy, in the order that is cheapest for the receiver. */
export interface Copy {
  readonly kind: 'copy'
  readonly id: number
  readonly key: number
  /** The previous page's `upTo`; empty at first. */
  readonly after: string
}

/** Versions that a repair sends, with the facts by which the receiver judges those of a stale peer. */
export interface RepairEntries {
  readonly entries: readonly Entry[]
  /** Indexes in `entries` of the sender's own writes that no peer has acknowledged. */
  readonly fresh: readonly number[]
  /** Indexes in `entries` of versions that the receiver once had; omitted if unneeded or unknown. */
  readonly had?: readonly number[] | undefined
  /** The sender's sequence number after reading the entries; omitted by older nodes. */
  readonly seq?: number | undefined
}

/** The response to `items` or `copy`: the versions that the requester lacks. */
export interface Entries extends RepairEntries {
  readonly kind: 'entries'
  readonly id: number
  /** The path hashes of the versions that the responder lacks. */
  readonly wanted: readonly string[]
  /** The end of the range that this response covers. */
  readonly upTo: string
}

/** Sends the versions that the receiver has listed as `wanted`. */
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

/** Announces that a shared key's repair is complete in both directions. */
export interface Repaired {
  readonly kind: 'repaired'
  readonly key: number
}

/** Confirms that the sender has adopted the receiver's GC horizon, and checks merges against it from `seq` on. */
export interface Settled {
  readonly kind: 'settled'
  readonly key: number
  readonly seq: number
  /** The adopted horizon; omitted by older nodes. */
  readonly stamp?: bigint | undefined
}

/** Announces a raised GC horizon. The receiver may lack those deletes, and counts as stale until it adopts it. */
export interface HorizonRaised {
  readonly kind: 'horizon'
  readonly key: number
  readonly stamp: bigint
}

/** Nodes that an operator has declared gone, each with the time. */
export interface Forget {
  readonly kind: 'forget'
  readonly nodes: readonly (readonly [nodeId: string, since: bigint])[]
}

/** A piece of a large text, which a later frame refers to as an entry's data. */
export interface Part {
  readonly kind: 'part'
  /** The hash of the text. */
  readonly id: string
  /** Size of the packed text in bytes. */
  readonly total: number
  /** Byte offset of this piece. */
  readonly at: number
  readonly bytes: Uint8Array
}

/** The response to `part`: the bytes of the text received so far, over any link. */
export interface PartReceived {
  readonly kind: 'part-received'
  readonly id: string
  readonly upTo: number
}

/** Node reports as JSON: the sender's own and relayed ones. */
export interface Reports {
  readonly kind: 'reports'
  readonly reports: readonly string[]
}

/** The receiver's versions that the sender withholds until an operator decides. */
export interface WithheldReport {
  readonly kind: 'withheld'
  readonly count: number
  /** The first paths. */
  readonly named: readonly string[]
}

/** Progress of the repair driven by the sender, in entries. */
export interface ProgressReport {
  readonly kind: 'progress'
  readonly key: number
  readonly done: number
  readonly total: number
}

/** A leader's announcement of its new address. */
export interface Relocation {
  readonly kind: 'relocation'
  /** Time of the announcement by the sender's clock, which also identifies it. */
  readonly stamp: bigint
  /** Undefined withdraws an earlier announcement. */
  readonly url: string | undefined
  /** The leader's id at the new address. */
  readonly node: string
}

/** The response to `relocation`, once the new address is saved. */
export interface RelocationAnswer {
  readonly kind: 'relocation-answer'
  readonly stamp: bigint
  /** The reason if the sender refuses to follow. */
  readonly refusal: string | undefined
}

/** All of the sender's own receipts for shared settings. Sent only to peers with the feature `receipts`. */
export interface ReceiptList {
  readonly kind: 'receipts'
  /** Encoded and validated by the extension that handles them. */
  readonly receipts: Packable
}

/** A compressed frame. */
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

/** A message that the node handles, since it is not about the replication over one link. */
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
