/**
 * A store backed by Redis or Valkey. All servers sharing the store act as a single Skerry node.
 * @module
 */
export { redisStore } from './features/redis/server/create.ts'
export type { RedisOptions } from './cluster/redis/connection.ts'
export type { RedisStoreOptions } from './features/redis/store/options.ts'
export type { StoreNode, StoreOpener } from './store/opener.ts'
