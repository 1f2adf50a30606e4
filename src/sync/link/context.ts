import type { Env } from '../../core/env.ts'
import type { Store } from '../../store/store.ts'
import type { SyncEvent } from '../event.ts'
import type { KnownPeers } from '../peers/known.ts'
import type { UnlinkedPeers } from '../peers/unlinked.ts'
import type { Metadata } from '../protocol/records.ts'
import type { SyncExtension } from './extension.ts'
import type { Link } from './link.ts'

/** The state that all parts of a node's replication share. */
export interface SyncContext {
  readonly store: Store
  readonly env: Env
  readonly metadata: Metadata
  readonly known: KnownPeers
  readonly unlinked: UnlinkedPeers
  /** The current connection to each peer, by the peer's node id. */
  readonly admitted: Map<string, Link>
  readonly emit: (event: SyncEvent) => void
  readonly extensions: readonly SyncExtension[]
  /** Signals that this node's findings may have changed. */
  changed(): void
  /** True if the peer leads this node, or one of its patterns. */
  isToLeader(link: Link): boolean
}
