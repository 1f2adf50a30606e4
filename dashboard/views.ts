import { cluster } from '../src/cluster/dashboard/view.tsx'
import { events } from '../src/events/dashboard/view.tsx'
import { pivot } from '../src/pivot/dashboard/view.tsx'
import type { FeatureView } from './status.ts'

/** The views of the built-in features, in the order of their tabs. */
export const views: readonly FeatureView[] = [pivot, cluster, events]
