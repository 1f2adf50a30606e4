import type { BuiltInFeature, NodeContext } from '../../../server/feature.ts'
import { silent } from '../../../server/log.ts'
import { Dashboard } from './bundle.ts'
import { frontRoute } from './front.ts'
import { Journal } from './journal/journal.ts'

/**
 * Serves the web page and its JSON pages at `/`, and keeps the journal for them.
 * @param bundle the directory of the built page
 */
export function dashboardFeature(
  { store, env, options, accessControl }: NodeContext,
  bundle: URL,
): BuiltInFeature {
  const { logger = silent } = options
  const dashboard = options.static ? undefined : Dashboard.built(bundle)
  let journal: Journal | undefined
  let addRoutes: BuiltInFeature['routes']
  return {
    name: 'dashboard',
    attach({ node, links }) {
      const state = node.state.text
      const status = () => node.status()
      journal = new Journal({ store, env, logger, status, inspector: state.inspector })
      const source = { state, store, env, journal, status, positions: () => links.positions }
      const { authenticator } = accessControl
      addRoutes = (app) => frontRoute(app, { source, authenticator, dashboard })
    },
    routes: (app, node) => addRoutes?.(app, node),
    conflict: (conflict) => journal?.noteConflict(conflict),
    start: () => journal?.start(),
    stop: () => journal?.stop(),
  }
}
