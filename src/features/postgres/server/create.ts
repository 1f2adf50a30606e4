import type { StoreOpener } from '../../../store/opener.ts'
import { type PostgresStoreOptions, resolveSettings } from '../store/options.ts'
import { warnOfAddress } from './warnings.ts'

/**
 * Describes a store on the PostgreSQL at `url`, for {@link createServer} to open. Servers that share it act as one
 * node. Each serves reads, writes and subscriptions, and one at a time runs the links with other nodes.
 * @param url `postgres://[user:password@]host[:port]/database`; the `PG*` variables fill in what it leaves out
 * @throws SKERRY_OPTION_INVALID, SKERRY_OPTION_UNKNOWN
 * @throws when it is opened: SKERRY_POSTGRES_UNAVAILABLE, SKERRY_POSTGRES_UNFIT, SKERRY_POSTGRES_OTHER_STORE
 * @example
 * import { createServer } from 'skerry'
 * import { postgresStore } from 'skerry/postgres'
 *
 * const store = postgresStore('postgres://db.example/company', { name: 'north', data: './copy' })
 * const server = await createServer({ store, port: 8800 })
 * await server.listen()
 */
export function postgresStore(url: string, options: PostgresStoreOptions = {}): StoreOpener {
  const settings = resolveSettings(url, options)
  return {
    directory: settings.data,
    openVolume: async () => (await import('../store/volume.ts')).openVolume(settings),
    async open(env, node) {
      // Load these late, since the command line reads the options of all features.
      const { machineEnv } = await import('../../../server/machine/env.ts')
      const { LocalStore } = await import('../../../store/local.ts')
      const { openPostgresEngine } = await import('../store/engine.ts')
      warnOfAddress(url, 'store', node.warn)
      // The database runs in real time, also under a node whose time is simulated.
      const engine = await openPostgresEngine(machineEnv, settings, node.beforeCreate)
      return LocalStore.open(engine, env, node)
    },
  }
}
