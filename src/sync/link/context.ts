import type { Env } from '../../core/env.ts'
import type { Store } from '../../store/store.ts'
import type { SyncEvent } from '../event.ts'
import type { KnownPeers } from '../peers/known.ts'
import type { Link } from './link.ts'

/** The state that all parts of a node's replication share. */
export interface SyncContext {
  readonly store: Store
  readonly env: Env
  readonly known: KnownPeers
  /** Admitted links by peer id. */
  readonly admitted: ReadonlyMap<string, Link>
  /** Reports an event to the operator. */
  readonly emit: (event: SyncEvent) => void
}
