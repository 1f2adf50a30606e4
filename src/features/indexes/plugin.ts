import type { Plugin } from '../../server/feature.ts'
import type { IndexStatus } from './index.ts'
import { indexOptions } from './server/table.ts'

export type { IndexStatus }

export const indexes: Plugin = {
  options: indexOptions,
  open: async (context) => (await import('./server/feature.ts')).indexesFeature(context),
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** The state and size of each index, and the duplicate values of its unique fields. */
    readonly indexes: readonly IndexStatus[]
  }
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof indexOptions> {}
}
