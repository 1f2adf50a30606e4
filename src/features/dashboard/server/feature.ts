import { nothingToReport } from '../../../core/fleet/findings.ts'
import type { BuiltInFeature, NodeContext } from '../../../server/feature.ts'
import { silent } from '../../../server/log.ts'
import type { Authentication } from '../../../server/tokens/authentication.ts'
import { Dashboard } from './bundle.ts'
import { frontRoute } from './front.ts'
import { Inspector } from './inspector.ts'
import { Journal } from './journal/journal.ts'
import { operations } from './operations.ts'
import type { PagesSource } from './pages/source.ts'

/**
 * Creates the dashboard feature. It serves the page and its JSON data at `/`, and logs incidents and metrics.
 * @param bundle the directory of the built page
 */
export function dashboardFeature(
  { store, env, options, accessControl }: NodeContext,
  bundle: URL,
): BuiltInFeature {
  const { logger = silent } = options
  const { authenticator } = accessControl
  const dashboard = options.static ? undefined : Dashboard.built(bundle)
  // Undefined only if the node fails to open before `attach`.
  let source: PagesSource | undefined
  return {
    name: 'dashboard',
    diagnose: nothingToReport,
    operations,
    attach({ node, links }) {
      const state = node.state.text
      const status = () => node.status()
      const inspector = new Inspector(state.parts)
      const journal = new Journal({ store, env, logger, status, inspector })
      source = {
        state,
        store,
        env,
        inspector,
        journal,
        status,
        tokenFiles: () => (accessControl.tokens as Authentication | undefined)?.tokenFiles ?? {},
        positions: () => links.sync.fleet.positions.all,
      }
      state.paths = () => inspector.paths()
      state.deletes = (limit, isAsked = () => true) => inspector.deletes(limit, isAsked)
    },
    routes: (app) => frontRoute(app, { source: source!, authenticator, dashboard }),
    conflict: (conflict) => source?.journal.noteConflict(conflict),
    deviceConflict: (conflict) => source?.journal.noteConflict(conflict),
    start: () => source?.journal.start(),
    stop() {
      source?.inspector.close()
      return source?.journal.stop()
    },
  }
}
