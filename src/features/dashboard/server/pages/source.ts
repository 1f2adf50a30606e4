import type { Env } from '../../../../core/env.ts'
import type { State } from '../../../../state/state.ts'
import type { Store } from '../../../../store/store.ts'
import type { ReplicationPosition } from '../../../../sync/peers/lag.ts'
import type { NodeStatus } from '../../../../server/health/health.ts'
import type { TokenFiles } from '../../../../server/tokens/authentication.ts'
import type { Inspector } from '../inspector.ts'
import type { Journal } from '../journal/journal.ts'

/** The node's components that the dashboard's `GET /?api=` handlers read from. */
export interface PagesSource {
  readonly state: State
  readonly store: Store
  readonly env: Env
  readonly inspector: Inspector
  readonly journal: Journal
  readonly tokenFiles: () => TokenFiles
  status(): NodeStatus
  /** Returns how far each peer has acknowledged this node's change feed, for each replicated path or glob. */
  positions(): readonly ReplicationPosition[]
}
