import { nothingToReport } from '../../../core/fleet/findings.ts'
import type { BuiltInFeature, NodeContext } from '../../../server/feature.ts'

/** Matches the routes that read a store directly, such as exports. The data API catches up by itself. */
const READS_STORE = /^\/(readyz|_skerry\/(?!status|batch|cluster|events))/

/** Names the risky settings of the database, and lets the routes for operators see the commits of other servers. */
export function postgresFeature({ store, options }: NodeContext): BuiltInFeature {
  const { disk } = store
  if (disk?.medium !== 'postgres') return { name: 'postgres', diagnose: nothingToReport }
  for (const risk of disk.risks!) options.logger?.warn({ risk }, 'check the settings of PostgreSQL')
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
