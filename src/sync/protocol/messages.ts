import type { Entry } from '../../core/entry.ts'
import type { Position } from '../../store/store.ts'
import type { Receipt } from './receipt-codec.ts'
import type { Offer } from './sharing.ts'

/** The link protocol that this version speaks. Peers agree on the highest that both know. */
export const PROTOCOL = 1
/** The oldest link protocol that this version still speaks. */
export const OLDEST_PROTOCOL = 1

/**
 * What this version knows beyond the protocol. Frames and members that came later go only to peers that name theirs:
 * `withheld`, to be told what is not accepted of it; `progress`, how far a repair is that the peer drives; `had`, which
 * entries it had before; `paths`, paths with any character; `copy`, to be asked for all that it has.
 */
export const FEATURES = ['withheld', 'progress', 'had', 'paths', 'copy', 'receipts'] as const
export type Feature = (typeof FEATURES)[number]

/** The feature that a node names to its leader only: it wants to be told where that moves. */
export const FOLLOWS = 'relocation'

/** The first message each way: who speaks, and what it offers to share. */
export interface Hello {
  readonly kind: 'hello'
  readonly oldest: number
  readonly newest: number
  readonly nodeId: string
  readonly epoch: string
  readonly run: string
  readonly durable: boolean
  /** The keys that go both ways, in the form that nodes without offers know. */
  readonly keys: readonly string[]
  /** Wall time of the sender in nanoseconds, as corrected by its own leader or peers: nodes of before go by it. */
  readonly clock: bigint
  /** Bytes of changes that the sender of the hello lets travel unacknowledged. */
  readonly window: number
  /** Epochs of the sender before this one that ended without any loss, newest first. */
  readonly previousEpochs: readonly string[]
  /** True if it takes large data in parts, ahead of the frame that names it; left out by nodes that don't. */
  readonly parts?: boolean | undefined
  /** True if it takes reports of nodes; left out by nodes that don't. */
  readonly reports?: boolean | undefined
  /** What it knows beyond the protocol, see {@link FEATURES}; left out by nodes that don't tell. */
  readonly features?: readonly string[] | undefined
  /** All that it shares, and which way; left out by nodes that share both ways only. */
  readonly offer?: Offer | undefined
  /** True if the rights of the receiver bound what is offered. */
  readonly bounded?: boolean | undefined
  /** Keys that are to go before all others; left out by nodes that know no such order. */
  readonly first?: readonly string[] | undefined
}

/** How far the sender has merged the receiver's feed, a position for each shared key, in order. */
export interface Resume {
  readonly kind: 'resume'
  /** Of an epoch that the receiver has left they cover nothing: it looks whether it was there. */
  readonly positions: readonly (Position | undefined)[]
  /** The furthest point at which the receiver was seen; left out by nodes that don't note it. */
  readonly seen?: Position | undefined
}

/** Where the sender's stream starts, and for which shared keys it takes up where it left off. */
export interface Stream {
  readonly kind: 'stream'
  readonly start: number
  readonly resumed: readonly boolean[]
  /** For each shared key the highest stamp of a tombstone that the sender has collected. */
  readonly horizons: readonly bigint[]
  /** For each shared key whether the sender doubts what the receiver offers: it may undo deletes. */
  readonly doubted: readonly boolean[]
}

/** The sender's changes after `since` up to `upTo`, as far as the receiver shares and lacks them. */
export interface Changes {
  readonly kind: 'changes'
  readonly since: number
  readonly upTo: number
  readonly entries: readonly Entry[]
  /**
   * Places of the sender's own writes from before the link that somebody has acknowledged: they may be deleted
   * since. Left out where there are none.
   */
  readonly heard?: readonly number[] | undefined
  /**
   * The number of the sender's newest change among these, where the stream stays behind it because a large entry is
   * still on its way. Left out where the stream moves up to it.
   */
  readonly reached?: number | undefined
}

/** The sender has made the receiver's changes durable, up to here. */
export interface Ack {
  readonly kind: 'ack'
  readonly upTo: number
  /** The sender's own newest sequence number. */
  readonly seq: number
  /** Paths of the changes acknowledged whose versions the sender's readers don't see. */
  readonly aside: readonly string[]
}

/** Asks for a pong; tells the sender's wall clock. */
export interface Ping {
  readonly kind: 'ping'
  readonly clock: bigint
}

/** The answer to ping. */
export interface Pong {
  readonly kind: 'pong'
  /** The sender's wall clock. */
  readonly clock: bigint
  /** The same as corrected by its own leader or peers; left out by nodes that don't tell. */
  readonly time?: bigint | undefined
}

/** Digests of the children of some nodes of the tree of a shared key (of the root itself at level 0). */
export interface Compare {
  readonly kind: 'compare'
  readonly id: number
  /** Which shared key, by its place in the list. */
  readonly key: number
  readonly level: number
  /** True if tombstones are left out, as they go at their own time on each node. */
  readonly live: boolean
  readonly parents: readonly number[]
  readonly sums: Uint8Array
}

/** The answer to compare: the nodes that differ, each with how many entries the answerer has there. */
export interface Compared {
  readonly kind: 'compared'
  readonly id: number
  readonly differing: readonly (readonly [index: number, count: number])[]
}

/** What the sender has between two path hashes; see `repair/repair.ts` for the items. */
export interface Items {
  readonly kind: 'items'
  readonly id: number
  readonly key: number
  readonly from: string
  readonly to: string
  readonly items: Uint8Array
}

/** Asks for all that the receiver has, page by page, in whatever order is the cheapest there. */
export interface Copy {
  readonly kind: 'copy'
  readonly id: number
  readonly key: number
  /** Where the page before ended, as its answer said; empty at first. */
  readonly after: string
}

/** The answer to items or copy: versions the asker lacks, and path hashes of those the answerer lacks, up to `upTo`. */
export interface Entries {
  readonly kind: 'entries'
  readonly id: number
  readonly entries: readonly Entry[]
  readonly wanted: readonly string[]
  readonly upTo: string
  /** Places in `entries` of the sender's own writes that nobody has acknowledged. */
  readonly fresh: readonly number[]
  /** Places in `entries` of those that the receiver once had; left out if it did not ask, or nobody can tell. */
  readonly had?: readonly number[] | undefined
  /** The sender's newest sequence number, once it had read these; left out by nodes that don't tell. */
  readonly seq?: number | undefined
}

/** Versions that the receiver lacks. */
export interface Push {
  readonly kind: 'push'
  readonly id: number
  readonly key: number
  readonly entries: readonly Entry[]
  /** Places in `entries` of the sender's own writes that nobody has acknowledged. */
  readonly fresh: readonly number[]
  /** As in {@link Entries}. */
  readonly had?: readonly number[] | undefined
  /** The sender's newest sequence number, once it had read these; left out by nodes that don't tell. */
  readonly seq?: number | undefined
}

/** The answer to push: they are durable. */
export interface Pushed {
  readonly kind: 'pushed'
  readonly id: number
}

/** The shared key is repaired, both ways. */
export interface Repaired {
  readonly kind: 'repaired'
  readonly key: number
}

/**
 * The sender has taken over the receiver's horizons: whatever it merges from this sequence number on was
 * held against them.
 */
export interface Settled {
  readonly kind: 'settled'
  readonly key: number
  readonly seq: number
  /** The horizon that it took over; left out by nodes that don't tell. */
  readonly stamp?: bigint | undefined
}

/** The sender's horizon has risen by deletes that the receiver may lack: that takes it over, or it stays doubted. */
export interface HorizonRaised {
  readonly kind: 'horizon'
  readonly key: number
  readonly stamp: bigint
}

/** Nodes that an operator has said won't come back, each with when that was. */
export interface Forget {
  readonly kind: 'forget'
  readonly nodes: readonly (readonly [nodeId: string, since: bigint])[]
}

/** A piece of a large text that a later frame names in the place of an entry's data. */
export interface Part {
  readonly kind: 'part'
  /** The hash of the text. */
  readonly id: string
  /** Size of the packed text in bytes. */
  readonly total: number
  /** Where this piece begins. */
  readonly at: number
  readonly bytes: Uint8Array
}

/** The answer to part: up to where the sender has the text, by whichever link it came. */
export interface PartReceived {
  readonly kind: 'part-received'
  readonly id: string
  readonly upTo: number
}

/** What nodes report of themselves, as JSON: the sender, and others that it knows of. */
export interface Reports {
  readonly kind: 'reports'
  readonly reports: readonly string[]
}

/** What the sender withholds of what the receiver offered, until somebody decides there. */
export interface WithheldTold {
  readonly kind: 'withheld'
  readonly count: number
  /** The first paths. */
  readonly named: readonly string[]
}

/** How far the repair of a shared key is that the sender drives, in entries. */
export interface ProgressTold {
  readonly kind: 'progress'
  readonly key: number
  readonly done: number
  readonly total: number
}

/** Where else the sender, which leads the receiver, will be found. */
export interface Relocation {
  readonly kind: 'relocation'
  /** When that was said, by the sender's clock: another one is another word. */
  readonly stamp: bigint
  /** Undefined: it stays, whatever it said before. */
  readonly url: string | undefined
  /** The id of the leader there. */
  readonly node: string
}

/** The answer to relocation, once it is durable. */
export interface RelocationAnswer {
  readonly kind: 'relocation-answer'
  readonly stamp: bigint
  /** Why the sender does not follow there; undefined if it does. */
  readonly refusal: string | undefined
}

/** All that the sender's own programs have said of shared settings; for peers with the feature `receipts`. */
export interface ReceiptsTold {
  readonly kind: 'receipts'
  readonly receipts: readonly Receipt[]
}

/** Another frame, compressed. */
export interface Deflated {
  readonly kind: 'deflated'
  readonly bytes: Uint8Array
}

/** Why the sender ends the link. */
export interface Bye {
  readonly kind: 'bye'
  readonly code: string
  readonly message: string
}

export type Message =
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
  | Forget
  | Part
  | PartReceived
  | Reports
  | WithheldTold
  | ProgressTold
  | Relocation
  | RelocationAnswer
  | Copy
  | Deflated
  | ReceiptsTold
