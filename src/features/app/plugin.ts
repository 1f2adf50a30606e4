import type { Plugin } from '../../server/feature.ts'
import { appOptions } from './server/table.ts'

export const app: Plugin = {
  options: appOptions,
  async checkConfigFile(file, { app }) {
    if (app !== undefined) await (await import('./server/feature.ts')).assertUnserved(app, file)
  },
  open: async (context) => (await import('./server/feature.ts')).appFeature(context),
}

/** The state of the folder that a node serves at `/`. */
export interface AppStatus {
  /** A hash of the served files. */
  readonly version: string
  /** The reason why newer files in the folder are not served. */
  readonly problem: string | undefined
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** The status of the web app that this node serves. Present only if the option `app` is set. */
    readonly app?: AppStatus
  }
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof appOptions> {}
}
