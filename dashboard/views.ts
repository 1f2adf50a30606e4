import { cluster } from '../src/features/cluster/dashboard/view.tsx'
import { events } from '../src/features/events/dashboard/view.tsx'
import { pivot } from '../src/features/pivot/dashboard/view.tsx'
import { rollouts } from '../src/features/rollouts/dashboard/view.tsx'
import type { FeatureView } from './status.ts'

/** The views of the built-in features, in the order of their tabs. */
export const views: readonly FeatureView[] = [rollouts, pivot, cluster, events]
