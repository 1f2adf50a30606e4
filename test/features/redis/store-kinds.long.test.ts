import type { Redis } from 'ioredis'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { RedisStore } from '../../../src/features/redis/store/store.ts'
import {
  type RedisStoreOptions,
  resolveRedisOptions,
} from '../../../src/features/redis/store/options.ts'
import { put, seen, set } from '../../../src/testing/store/scene.ts'
import { type RedisKind, startRedisCluster, startSentinel } from '../../cluster/redis/kinds.ts'
import { pollBeating } from './place.ts'
import { LONG_LEASE_MS } from '../../cluster/leases.ts'
import { type RedisServer, until, whyNoRedis } from '../../support/redis-server.ts'

// The store where Redis is several servers: Sentinel with a real failover, and Redis Cluster.

const LIMIT_MS = 120_000
const NAME = 'kinds'

const cleanUp: (() => unknown)[] = []
beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})
afterEach(async () => {
  for (const step of cleanUp.splice(0).reverse()) await step()
})

async function started(kind: Promise<RedisKind>): Promise<RedisKind> {
  const one = await kind
  cleanUp.push(() => one.stop())
  return one
}

async function openStore(options: RedisStoreOptions): Promise<RedisStore> {
  const given = { name: NAME, leaseMs: LONG_LEASE_MS, timeoutMs: 15_000, ...options }
  const store = await RedisStore.open(
    resolveRedisOptions('redis://127.0.0.1:6379', given),
    machineEnv,
  )
  cleanUp.push(() => store.close())
  return store
}

/** Writes until it works, as a client would. */
async function setAtLast(admin: Redis, store: RedisStore, path: string, data: string) {
  await pollBeating(admin, NAME, () => set(store, path, data).then(Boolean, () => false)).toBe(true)
}

test(
  'Sentinel: after a failover the store goes on with the new master, in a new epoch',
  { timeout: LIMIT_MS },
  async () => {
    const kind = await started(startSentinel())
    const [master, replica] = kind.servers as [RedisServer, RedisServer]
    const admin = kind.admin(replica.port)
    const { sentinel } = kind.options as Required<typeof kind.options>
    const stores = [await openStore({ sentinel }), await openStore({ sentinel })]
    const [a, b] = stores as [RedisStore, RedisStore]
    const { epoch } = a
    for (let i = 0; i < 50; i++) await set(stores[i % 2]!, `x/${i}`, `${i}`)
    // The replica is as good as gone while these are written: what it lacks is still in the servers' memory.
    replica.signal('SIGSTOP')
    for (let i = 50; i < 60; i++) await set(stores[i % 2]!, `x/${i}`, `${i}`)
    await master.kill()
    replica.signal('SIGCONT')
    await until(async () => (await admin.info('replication')).includes('role:master'), 'failover')
    await setAtLast(admin, a, 'after', '1')
    await setAtLast(admin, b, 'after', '2')
    await pollBeating(admin, NAME, () => [a.epoch !== epoch, a.epoch === b.epoch]).toEqual([
      true,
      true,
    ])
    const all = Object.fromEntries(Array.from({ length: 60 }, (_, i) => [`x/${i}`, `${i}`]))
    for (const store of stores) {
      await pollBeating(admin, NAME, async () => seen(await store.list('x/*'))).toEqual(all)
      expect(store.durable).toBe(true)
    }
  },
)

test(
  'Redis Cluster: a store lies on one of three masters, and outlives kill -9 of it',
  { timeout: LIMIT_MS },
  async () => {
    const kind = await started(startRedisCluster())
    const { cluster } = kind.options as Required<typeof kind.options>
    const stores = [await openStore({ cluster }), await openStore({ cluster })]
    const other = await openStore({ cluster, name: 'another' })
    const [a, b] = stores as [RedisStore, RedisStore]
    const shown = new Map<string, string | null>()
    b.watch(({ changes }) => changes.forEach(({ entry }) => shown.set(entry.path, entry.data)))
    for (let i = 0; i < 50; i++) await set(a, `x/${i}`, `${i}`)
    await set(other, 'x/0', '"other"')
    await expect.poll(() => shown.size).toBe(50)
    const holders: RedisServer[] = []
    for (const server of kind.servers) {
      const keys = await kind.admin(server.port).keys(`skerry:{${NAME}}:*`)
      if (keys.length > 0) holders.push(server)
    }
    expect(holders).toHaveLength(1)
    const [holder] = holders as [RedisServer]
    const { epoch } = a
    await holder.kill()
    await expect(set(a, 'x/0', '"lost?"')).rejects.toMatchObject({
      code: expect.stringMatching(/^SKERRY_(REDIS_UNAVAILABLE|WRITE_UNCERTAIN)$/) as string,
    })
    await holder.start()
    const admin = kind.admin(holder.port)
    await setAtLast(admin, b, 'x/1', '"after"')
    await setAtLast(admin, a, 'x/0', '"again"')
    const expected = Object.fromEntries(Array.from({ length: 50 }, (_, i) => [`x/${i}`, `${i}`]))
    const all = { ...expected, 'x/0': '"again"', 'x/1': '"after"' }
    for (const store of stores) {
      await pollBeating(admin, NAME, async () => seen(await store.list('x/*'))).toEqual(all)
    }
    await pollBeating(admin, NAME, () => [a.epoch !== epoch, a.epoch === b.epoch]).toEqual([
      true,
      true,
    ])
    expect((await other.read('x/0'))?.data).toBe('"other"')
    const long = `"${'x'.repeat(3_000_000)}"`
    await a.write([put('long', long)])
    expect((await b.read('long'))?.data === long).toBe(true)
  },
)

test(
  'Redis Cluster: each master is asked whether it is durable',
  { timeout: LIMIT_MS },
  async () => {
    const kind = await started(startRedisCluster())
    const { cluster } = kind.options as Required<typeof kind.options>
    for (const { port } of kind.servers) {
      const admin = kind.admin(port)
      await admin.config('SET', 'appendfsync', 'everysec')
      await expect(openStore({ cluster })).rejects.toMatchObject({
        code: 'SKERRY_REDIS_NOT_DURABLE',
      })
      expect((await openStore({ cluster, durability: 'relaxed' })).durable).toBe(false)
      await admin.config('SET', 'appendfsync', 'always')
    }
    expect((await openStore({ cluster })).durable).toBe(true)
  },
)
