import type { Plugin } from '../../server/feature.ts'
import type { StoreOpener } from '../../store/opener.ts'
import { redisOptions } from './server/table.ts'

export type { RedisStoreOptions } from './store/options.ts'

export const redis: Plugin = {
  options: redisOptions,
  adjust(options) {
    const {
      redis: url,
      redisName: name,
      redisDurability: durability,
      storeLeaseMs: leaseMs,
    } = options
    if (url === undefined) return options
    const open: StoreOpener['open'] = async (env, node) => {
      const { resolveRedisOptions } = await import('./store/options.ts')
      const { RedisStore } = await import('./store/store.ts')
      const given = {
        ...(name && { name }),
        ...(durability && { durability }),
        ...(leaseMs && { leaseMs }),
      }
      return RedisStore.open(resolveRedisOptions(url, given), env, node)
    }
    return { ...options, store: { open } }
  },
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof redisOptions> {}
}
