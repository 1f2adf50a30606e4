import type { Plugin } from '../../server/feature.ts'
import type { NegativeCount } from './server/negative-counters.ts'
import type { UncertainCounter } from './server/uncertain-counters.ts'
import type { OverruledVersion } from './server/overruled.ts'
import type { UnsharedEntries } from './server/unshared.ts'

export type { OverruledVersion }

export const status: Plugin = {
  open: async (context) => (await import('./server/feature.ts')).statusFeature(context),
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** The most recent versions that lost to a concurrent write. `sync.conflicts` has the total number. */
    readonly overruled: readonly OverruledVersion[]
    /** The latest 20 versions that `onDeviceConflict` was told of. */
    readonly deviceConflicts: readonly OverruledVersion[]
    /** The counters that have dropped below 0 since the node started. Covers only the latest 20 affected entries. */
    readonly belowZero: readonly NegativeCount[]
    /** The counters that may be wrong. Covers the latest 100 entries. */
    readonly inDoubt: readonly UncertainCounter[]
    /** The entries that stay on this node only, because their paths match no replicated path or glob. */
    readonly unshared: readonly UnsharedEntries[]
  }
}
