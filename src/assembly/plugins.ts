import { cluster } from '../cluster/plugin.ts'
import { events } from '../events/plugin.ts'
import { pivot } from '../pivot/plugin.ts'
import type { Plugin } from '../server/feature.ts'

/** The built-in features, in the order of their start. Events need the cluster. */
export const plugins: readonly Plugin[] = [pivot, cluster, events]
