import { RedisStore } from '../store/store.ts'
import { warnProcess } from '../../../server/log.ts'
import type { StoreOpener } from '../../../store/opener.ts'
import { type RedisStoreOptions, resolveRedisOptions } from '../store/options.ts'

/**
 * Describes a store on the Redis or Valkey at `url`, for {@link createServer} to open. Servers that share it act as one
 * node. Each serves reads, writes and subscriptions, and one at a time replicates with other nodes.
 * @param url `redis://[user:password@]host:port[/database]`, `redis+sentinel://…` or `redis+cluster://…`; `rediss` for
 *   TLS
 * @throws SKERRY_OPTION_INVALID, SKERRY_OPTION_UNKNOWN
 * @throws when it is opened: SKERRY_REDIS_UNAVAILABLE, SKERRY_REDIS_NOT_DURABLE
 * @example
 * import { createServer } from 'skerry'
 * import { redisStore } from 'skerry/redis'
 *
 * const store = redisStore('redis://127.0.0.1:6379', { name: 'shop' })
 * const server = await createServer({ store, port: 8800 })
 * await server.listen()
 */
export function redisStore(url: string, options: RedisStoreOptions = {}): StoreOpener {
  const resolved = resolveRedisOptions(url, options)
  return { open: (env, node) => RedisStore.open(resolved, env, { warn: warnProcess, ...node }) }
}
