import type { Env } from '../../core/env.ts'
import type { Store } from '../../store/store.ts'
import type { EntryCarrier } from './carrier.ts'
import type { Hello, Message } from './messages.ts'
import type { Sharing } from './sharing.ts'

/** The parts of an open link that its streams and repairs use. */
export interface Peering {
  readonly store: Store
  readonly env: Env
  readonly peer: Hello
  /** The epoch (identity) of this node's change feed when the link began. */
  readonly ownEpoch: string
  readonly sharing: Sharing
  /** Keys that replicate before all others, highest priority first. */
  readonly first: readonly string[]
  readonly carrier: EntryCarrier
  /** Sends a message; returns its size in bytes. */
  send(message: Message): number
  readonly fail: (error: unknown) => void
}
