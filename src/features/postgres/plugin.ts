import { skerryError } from '../../core/errors.ts'
import type { Plugin } from '../../server/feature.ts'
import { warnOperator } from '../../server/log.ts'
import { postgresStore } from './server/create.ts'
import { postgresFeature } from './server/feature.ts'
import { postgresOptions } from './server/table.ts'

export const postgres: Plugin = {
  options: postgresOptions,
  adjust(options) {
    const { postgres: url, postgresName: name, postgresReplace: replace } = options
    const { data, memory, store, leavePostgres, storeLeaseMs: leaseMs } = options
    if (url === undefined) return options
    if (leavePostgres)
      throw skerryError('OPTION_INVALID', 'leavePostgres', true, "leave out 'postgres' with it")
    if (!memory && !store)
      return { ...options, store: postgresStore(url, { name, data, replace, leaseMs }) }
    const why = `${memory ? "'memory'" : 'another store'} is set too; leave one of them out`
    throw skerryError('OPTION_INVALID', 'postgres', 'given', why)
  },
  async checkData(engine, directory, options) {
    const { assertNoCopy, labelIn } = await import('./store/label.ts')
    assertNoCopy(engine, directory, options?.leavePostgres)
    if (labelIn(engine) === undefined) return
    const { hasAttachments } = await import('../../store/backup/attached.ts')
    if (!(await hasAttachments(engine))) return
    // Don't refuse: if the database is lost, this is the only way to rescue the entries.
    const message =
      "the files of this store stay behind in PostgreSQL, so don't drop that database; to move out with them, stop this node, start a server with --postgres on an empty directory, and restore a backup of that server"
    warnOperator(options?.logger, { directory }, message)
  },
  open: postgresFeature,
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof postgresOptions> {}
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** For a store on PostgreSQL: the settings of the database that may lose data. */
    readonly postgres?: { readonly risks: readonly string[] }
  }
}
