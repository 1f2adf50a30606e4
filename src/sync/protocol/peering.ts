import type { Entry } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import type { EvictedRange } from '../../store/replication.ts'
import type { SequencedEntry, Store } from '../../store/store.ts'
import type { Cutoff, Hello, Message, Resume } from './messages.ts'
import type { Sharing } from './sharing.ts'

/** The state and methods of an open peer connection, as needed by change streaming and anti-entropy repair. */
export interface Peering {
  readonly store: Store
  readonly env: Env
  readonly peer: Hello
  /** The epoch (identity) of this node's change feed when the link began. */
  readonly ownEpoch: string
  readonly sharing: Sharing
  /** The paths and globs that are replicated before all others, highest priority first. */
  readonly first: readonly string[]
  readonly uploads: Uploads
  readonly extensions: readonly SessionExtension[]
  /** Sends a message; returns its size in bytes. */
  send(message: Message): number
  readonly fail: (error: unknown) => void
}

/** Sends large values to the peer in parts, beside the stream. */
export interface Uploads {
  isLarge(entry: Entry): boolean
  /**
   * Sends the entries' large values, ahead of the message with the entries themselves.
   * @returns undefined if no value is large; otherwise a promise of a function to call after sending that message
   */
  upload(entries: readonly Entry[]): Promise<() => void> | undefined
}

/** The points at which one link's session calls an extension. A rejection closes the link. */
export interface SessionExtension {
  /** Called before this node's stream starts, and before any of the peer's changes are merged. */
  beforeStream?(resume: Resume): Promise<void> | undefined
  /** Lists the shared patterns that need a first repair although their streams resume. */
  dueKeys?(): readonly string[]
  /** True if periodic repairs leave the shared pattern out. */
  skipsRepair?(key: string): boolean
  /** The old entries that repairs don't fetch. */
  readonly unwanted?: readonly Cutoff[] | undefined
  /** Called before a repair sends entries. */
  resending?(entries: readonly SequencedEntry[]): Promise<void>
  repaired?(key: string): void
  /** Called on the node that dialed, after each round of repairs. */
  allRepaired?(): Promise<void>
  /** Called when the peer may have acknowledged more. */
  advanced?(): void
  /** True if this node evicts entries at the path once they are old. */
  evicts?(path: string): boolean
  /** True if this node may have evicted this version. */
  mayBeEvicted?(entry: Entry): boolean
  evictedByPeer?(): readonly EvictedRange[]
}

/** Fetches pushed entries back over the links to one leader. */
export interface Refill {
  readonly isTaking: boolean
  attach(session: Peering): SessionExtension
}

/** Lists the entries that the peer, or another writer of its pushed patterns, may have evicted. */
export function evictedByPeer({ extensions }: Peering): EvictedRange[] {
  return extensions.flatMap((one) => one.evictedByPeer?.() ?? [])
}
