import { skerryError } from '../../../core/errors.ts'
import type { RedisOptions } from '../../../cluster/redis/connection.ts'

export interface RedisStoreOptions extends Omit<RedisOptions, 'url'> {
  /** The store's name. All servers that use the same name share their data, and act as one node. Default `default`. */
  readonly name?: string
  /** Prefix of the store's Redis keys. Default `skerry`. */
  readonly prefix?: string
  /**
   * `full` refuses a Redis that may lose acknowledged writes in a power cut. `relaxed` accepts such a Redis, and
   * reports the node as not durable. Default `full`.
   */
  readonly durability?: 'full' | 'relaxed'
  /** Time before another server takes over replication from an unresponsive server, in milliseconds. Default 5,000. */
  readonly leaseMs?: number
}

export interface ResolvedRedisOptions {
  readonly connection: RedisOptions
  /** Prefix of all Redis keys of the store. It contains a hash tag, so Redis Cluster keeps them on one shard. */
  readonly base: string
  readonly durability: 'full' | 'relaxed'
  readonly leaseMs: number
  readonly timeoutMs: number
}

const NAME = /^[A-Za-z0-9_.:-]{1,200}$/
const DEFAULT_TIMEOUT_MS = 5_000
const DEFAULT_LEASE_MS = 5_000

/**
 * Validates the options and fills in defaults. Unknown options are rejected later, by the connection.
 * @throws SKERRY_OPTION_INVALID
 */
export function resolveRedisOptions(url: string, options: RedisStoreOptions): ResolvedRedisOptions {
  const { name = 'default', prefix = 'skerry', durability = 'full', ...rest } = options
  const { leaseMs = DEFAULT_LEASE_MS, ...connection } = rest
  checkName('name', name)
  checkName('prefix', prefix)
  if (durability !== 'full' && durability !== 'relaxed') {
    throw skerryError('OPTION_INVALID', 'durability', durability, "use 'full' or 'relaxed'")
  }
  const { timeoutMs = DEFAULT_TIMEOUT_MS } = connection
  checkMs('leaseMs', leaseMs)
  checkMs('timeoutMs', timeoutMs)
  return Object.freeze({
    connection: Object.freeze({ ...connection, url, timeoutMs }),
    base: `${prefix}:{${name}}:`,
    durability,
    leaseMs,
    timeoutMs,
  })
}

function checkName(option: string, value: unknown): void {
  if (typeof value === 'string' && NAME.test(value)) return
  throw skerryError('OPTION_INVALID', option, value, 'use 1 to 200 of A-Z a-z 0-9 _ . : -')
}

function checkMs(option: string, value: unknown): void {
  if (Number.isInteger(value) && (value as number) >= 100 && (value as number) <= 3_600_000) return
  throw skerryError('OPTION_INVALID', option, value, 'use a whole number from 100 to 3600000')
}
