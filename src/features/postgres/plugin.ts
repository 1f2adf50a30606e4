import { skerryError } from '../../core/errors.ts'
import type { Plugin } from '../../server/feature.ts'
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
    const { assertNoCopy } = await import('./store/label.ts')
    assertNoCopy(engine, directory, options?.leavePostgres)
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
