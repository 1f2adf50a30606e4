import type { Plugin } from '../../server/feature.ts'
import type { NegativeCount } from './server/below-zero.ts'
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
    /** Counter fields in entries that have become negative since the node started; limited to the latest 20 entries. */
    readonly belowZero: readonly NegativeCount[]
    /** Entries that are not replicated, because no shared key covers their paths. */
    readonly unshared: readonly UnsharedEntries[]
  }
}
