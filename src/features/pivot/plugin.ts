import type { Plugin } from '../../server/feature.ts'
import type { Pivot } from './pivot.ts'
import type { pivotStatus } from './server/status.ts'
import { withNodesKey } from './server/options.ts'
import { pivotOptions } from './server/table.ts'

export type { AttachOptions, Pivot, PivotStatus } from './pivot.ts'
export type { HttpAnswer, HttpClient, HttpRequest } from './protocol/http.ts'

export const pivot: Plugin = {
  options: pivotOptions,
  adjust: withNodesKey,
  open: async (context) => (await import('./server/side.ts')).openPivot(context),
}

declare module '../../server/feature.ts' {
  interface FeatureNode {
    /** Replicates data with servers built on the Go library pivot, by its HTTP protocol. */
    readonly pivot: Pivot
  }
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    readonly pivot: ReturnType<typeof pivotStatus>
  }
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof pivotOptions> {}
}
