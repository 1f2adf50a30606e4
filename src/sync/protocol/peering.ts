import type { Env } from '../../core/env.ts'
import type { EvictedRange } from '../../store/replication.ts'
import type { Store } from '../../store/store.ts'
import type { EntryCarrier } from './carrier.ts'
import type { Hello, Message } from './messages.ts'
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
  readonly carrier: EntryCarrier
  /** The entries that the peer, or another writer of its pushed keys, may have evicted. */
  readonly evictedByPeer: readonly EvictedRange[]
  /** Sends a message; returns its size in bytes. */
  send(message: Message): number
  readonly fail: (error: unknown) => void
}
