import { skerryError } from '../../../core/errors.ts'
import { nothingToReport } from '../../../core/fleet/findings.ts'
import type { BuiltInFeature } from '../../../server/feature.ts'
import type { SyncExtension } from '../../../sync/link/extension.ts'
import { NO_LIST } from '../handout.ts'
import { adminOperations } from './admin/operations.ts'
import { adminRoutes } from './admin/routes.ts'
import { operations, sessionRoutes } from './route.ts'

const REFUSING: SyncExtension = {
  async receive({ wire }, message) {
    if (message.kind === 'people-held' && message.wants)
      wire.send({ kind: 'people', digest: '', list: undefined, ageMs: undefined, fault: NO_LIST })
  },
}

const unavailable = () => Promise.reject(skerryError('SIGN_IN_UNAVAILABLE'))

/** At a node without tokens, answers sign-ins and requests for the user list: the node has no users. */
export const withoutUsers: BuiltInFeature = {
  name: 'people',
  operations: { ...operations, ...adminOperations },
  diagnose: nothingToReport,
  attach: ({ links }) => void links.extend(() => REFUSING),
  routes(app) {
    adminRoutes(app)
    sessionRoutes(app, unavailable, unavailable)
  },
}
