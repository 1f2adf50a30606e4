import type { Verb } from './permissions.ts'
import type { Status } from './status.ts'

/** A feature's part of the dashboard. */
interface FeatureView {
  /** The name of the view's tab. If the dashboard has that tab already, the view is appended to it. */
  readonly tab: string
  /** Its export in `rare-views.ts`. */
  readonly name:
    'Migrations' | 'Rollouts' | 'Pivot' | 'Accounts' | 'Webhooks' | 'Tasks' | 'Work' | 'Events'
  /** The field that the status has if the feature is enabled. */
  readonly field?: keyof Status
  readonly needs?: readonly Verb[]
}

/** The views of the built-in features, in the order of their tabs. */
export const views: readonly FeatureView[] = [
  { tab: 'sync', name: 'Migrations' },
  { tab: 'sync', name: 'Rollouts' },
  { tab: 'sync', name: 'Pivot', field: 'pivot' },
  {
    tab: 'accounts',
    name: 'Accounts',
    field: 'accounts',
    needs: ['admin', 'read', 'write', 'delete'],
  },
  { tab: 'webhooks', name: 'Webhooks', field: 'webhookCount', needs: ['admin'] },
  { tab: 'tasks', name: 'Tasks', field: 'failedTasks', needs: ['admin'] },
  { tab: 'work', name: 'Work', field: 'cluster' },
  { tab: 'events', name: 'Events', field: 'events' },
]
