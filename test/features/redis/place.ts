import { Redis } from 'ioredis'
import { expect } from 'vitest'
import { RedisStore } from '../../../src/features/redis/store/store.ts'
import {
  type RedisStoreOptions,
  resolveRedisOptions,
} from '../../../src/features/redis/store/options.ts'
import type { StorePlace } from '../../../src/testing/store/scene.ts'

let places = 0

/** A store of a name of its own on the Redis at `url`, with a copy of another one's keys if there is one to copy. */
export async function redisPlace(
  url: string,
  options: RedisStoreOptions = {},
  original?: string,
): Promise<StorePlace> {
  const name = `place-${process.pid}-${places++}`
  if (original !== undefined) await eachKey(url, original, (client, key) => copy(client, key, name))
  // A lease and a timeout that no busy machine misses.
  const given = { leaseMs: 60_000, timeoutMs: 60_000, ...options, name }
  return {
    open: (env, node) => RedisStore.open(resolveRedisOptions(url, given), env, node),
    copy: () => redisPlace(url, options, name),
    remove: () => eachKey(url, name, (client, key) => client.unlink(key)),
  }
}

/**
 * Polls `read`, and asks the servers of the store `name` for a heartbeat before each look. With a long lease none comes
 * by itself, and only a heartbeat retries what failed while Redis was away.
 */
export function pollBeating<T>(admin: Redis, name: string, read: () => T | Promise<T>) {
  return expect.poll(() => admin.publish(`skerry:{${name}}:news`, 'lease\n').then(read))
}

function copy(client: Redis, key: string, name: string): Promise<unknown> {
  return client.copy(key, key.replace(/\{.*\}/, `{${name}}`))
}

async function eachKey(
  url: string,
  name: string,
  action: (client: Redis, key: string) => Promise<unknown>,
): Promise<void> {
  const client = new Redis(url)
  for (const key of await client.keys(`skerry:{${name}}:*`)) await action(client, key)
  client.disconnect()
}
