import { nothingToReport } from '../../../core/fleet/findings.ts'
import { skerryError } from '../../../core/errors.ts'
import type { BuiltInFeature, NodeContext } from '../../../server/feature.ts'
import { warnOperator } from '../../../server/log.ts'

/** Matches the routes that read a store directly, such as exports. The data API catches up by itself. */
const READS_STORE = /^\/(readyz|_skerry\/(?!status|batch|cluster|events))/

/** Reports the risky settings of the database, and lets the routes for operators see the commits of other servers. */
export function postgresFeature({ store, options }: NodeContext): BuiltInFeature {
  const { disk } = store
  if (disk.medium !== 'postgres') return { name: 'postgres', diagnose: nothingToReport }
  if (options.events !== undefined) assertOnlyServer(store)
  for (const risk of disk.risks!)
    warnOperator(options.logger, { risk }, `check the settings of PostgreSQL: ${risk}`)
  return {
    name: 'postgres',
    diagnose: nothingToReport,
    status: () => ({ risks: disk.risks }),
    attach: ({ app }) =>
      void app.addHook('preHandler', async ({ routeOptions: { url = '' } }) => {
        if (READS_STORE.test(url)) await store.catchUp!()
      }),
  }
}

/** Events are stored in one server's directory. A second server would act as the same member, but lack those events. */
function assertOnlyServer(store: NodeContext['store']): void {
  let leads = false
  store.lead!((now) => (leads = now))()
  if (leads) return
  const why =
    'this store has a server already, and servers share no events; keep events on nodes of their own'
  throw skerryError('OPTION_INVALID', 'events', 'given', why)
}
