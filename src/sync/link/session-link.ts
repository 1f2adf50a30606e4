import type { Env } from '../../core/env.ts'
import type { StoredConflict, Store } from '../../store/store.ts'
import type { CarrierLink } from '../protocol/carrier.ts'
import type { Forget, Message } from '../protocol/messages.ts'
import type { Precedence } from '../tombstones/precedence.ts'
import type { WithheldEvent } from './reporter.ts'
import type { WithheldCounts } from '../tombstones/withheld-counts.ts'

/** The link's services and callbacks for a session. */
export interface SessionLink extends CarrierLink {
  readonly store: Store
  readonly env: Env
  /** True if this node opened the link, and so drives repair. */
  readonly dialed: boolean
  /** True if the peer is this node's leader. */
  readonly leads: boolean
  readonly precedence: Precedence
  readonly repairIntervalMs: number
  /** Keys that replicate before all others. */
  readonly first: readonly string[]
  /** True if an operator has declared the peer gone. */
  readonly forgotten: boolean
  /** Sends a message; returns its size in bytes. */
  send(message: Message): number
  /** Ends the link. */
  failed(error: unknown): void
  /** Called when the store begins a new epoch, which ends all links. */
  renewed(): void
  /** Called once both streams have started. */
  opened(): void
  /** Called after each acknowledgement from the peer. */
  acknowledged(): void
  /** Called when a merge finds concurrent writes to a path. */
  conflict(conflict: StoredConflict): void
  readonly withheldCounts: WithheldCounts
  /** Called when the count of withheld versions changes on either side. */
  withheld(event: WithheldEvent): void
  /** Called with the peer's list of forgotten nodes. */
  forget(nodes: Forget['nodes']): void
}
