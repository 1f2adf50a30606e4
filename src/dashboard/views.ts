import { cluster } from './cluster/view.tsx'
import { events } from './events/view.tsx'
import { migrations } from './migrations/view.tsx'
import { pivot } from './pivot/view.tsx'
import { rollouts } from './rollouts/view.tsx'
import type { FeatureView } from './status.ts'

/** The views of the built-in features, in the order of their tabs. */
export const views: readonly FeatureView[] = [migrations, rollouts, pivot, cluster, events]
