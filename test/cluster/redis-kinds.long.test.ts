import type { Redis } from 'ioredis'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { Cluster, RedisOptions } from '../../src/cluster.ts'
import type { Registry } from '../../src/cluster/registry/registry.ts'
import { connect } from '../../src/cluster/redis/connection.ts'
import { newClient } from '../../src/cluster/redis/driver.ts'
import { RedisRegistry } from '../../src/cluster/redis/registry.ts'
import { RedisServer, until, whyNoRedis } from '../support/redis-server.ts'
import { startRedisCluster, startSentinel, startTls } from './redis/kinds.ts'
import type { RedisKind } from './redis/kinds.ts'
import { registrySuite, type RegistryUnderTest } from '../../src/testing.ts'
import { runningNode } from '../server/running.ts'
import { PacedEnv } from './leases.ts'

// The other ways a Redis may stand: Redis Cluster, Sentinel with a real failover, TLS.

const cleanUp: (() => Promise<unknown>)[] = []
beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})
let time: PacedEnv
beforeEach(() => void (time = new PacedEnv()))
afterEach(async () => {
  for (const step of cleanUp.splice(0).reverse()) await step()
})

let registries = 0

/** Two registries of one cluster that nobody used before. */
function opened(options: RedisOptions): RegistryUnderTest {
  const name = `suite-${++registries}`
  const [registry, other] = [1, 2].map((): Registry => {
    const one = new RedisRegistry(options, 'skerry', name)
    cleanUp.push(() => one.close())
    return one
  })
  return { registry: registry!, other }
}

async function startCluster(registry: RedisOptions): Promise<Cluster> {
  const cluster = time.cluster({ registry, name: 'kinds', slots: 32, leaseMs: 500 })
  cleanUp.push(() => cluster.destroy())
  await cluster.start()
  return cluster
}

const keys = Array.from({ length: 100 }, (_, index) => `key-${index}`)

async function expectItWorks(cluster: Cluster): Promise<void> {
  await cluster.join({ id: 'a', address: 'localhost', port: 1 })
  await cluster.join({ id: 'b', address: 'localhost', port: 2 })
  expect(await cluster.distribute(keys)).toBe(keys.length)
  const worker = cluster.worker('a')
  await worker.start()
  await until(() => worker.rights().length === 32, 'rights')
  expect((await cluster.getNodeKeys('a')).sort()).toEqual([...keys].sort())
}

test('a comma in the password does not split the address of the registry', async () => {
  const redis = await RedisServer.start()
  cleanUp.push(() => redis.stop())
  const admin = newClient({ url: redis.url })
  cleanUp.push(async () => admin.disconnect())
  await connect(admin)
  await admin.call('CONFIG', 'SET', 'requirepass', 'one,two,three')
  const registry = `redis://:one,two,three@127.0.0.1:${redis.port}`
  const node = await runningNode({ id: 'a', cluster: { registry } })
  expect((await node.joined()).members()).toMatchObject([{ id: 'a' }])
  await node.close()
})

describe('Redis Cluster', () => {
  let kind: RedisKind
  beforeAll(async () => {
    if (whyNoRedis() === undefined) kind = await startRedisCluster()
  }, 60_000)
  afterAll(() => kind?.stop())

  registrySuite({ test, create: async () => opened(kind.options) })

  test('a node joins by an address that names several hosts', async () => {
    const registry = `redis+cluster://${kind.options.cluster!.join()}`
    const node = await runningNode({ id: 'north', cluster: { name: 'of-a-node', registry } })
    expect(node.status().cluster?.lastError).toBeUndefined()
    expect((await node.joined()).members().map(({ id }) => id)).toEqual(['north'])
  })

  test('all keys of a cluster lie on one node, scripts and pipelines work', async () => {
    await expectItWorks(await startCluster(kind.options))
    const admins = kind.servers.map(({ port }) => kind.admin(port))
    const found = await Promise.all(admins.map((admin) => admin.keys('skerry:{kinds}:*')))
    expect(found.filter((names) => names.length > 0)).toHaveLength(1)
    expect(found.flat()).toContain('skerry:{kinds}:head')
  })
})

describe('TLS', () => {
  let kind: RedisKind | undefined
  let why: string | undefined
  beforeAll(async () => {
    if (whyNoRedis() !== undefined) return
    const started = await startTls()
    if (typeof started === 'string') why = started
    else kind = started
  }, 60_000)
  beforeEach((context) => {
    if (why) context.skip(why)
  })
  afterAll(() => kind?.stop())

  registrySuite({ test, create: async () => opened(kind!.options) })

  test('the registry is spoken to in private, and a stranger is refused', async () => {
    const { url, tls } = kind!.options
    await expectItWorks(await startCluster({ url: url!, tls: tls! }))
    await expect(startCluster({ url: url!, timeoutMs: 2000 })).rejects.toThrow(/certificate/)
  })

  test('a socket that fails twice does not end the process', async () => {
    const client = newClient(kind!.options) as Redis
    cleanUp.push(async () => client.disconnect())
    await connect(client)
    const fail = () => client.stream.emit('error', new Error('alert'))
    fail()
    expect(fail).not.toThrow()
  })
})

describe('Sentinel', () => {
  let kind: RedisKind
  beforeAll(async () => {
    if (whyNoRedis() === undefined) kind = await startSentinel()
  }, 60_000)
  afterAll(() => kind?.stop())

  registrySuite({ test, create: async () => opened(kind.options) })

  test('after a failover the cluster goes on with the new master', async () => {
    const [master, replica] = kind.servers
    const admin = kind.admin(replica!.port)
    const cluster = await startCluster(kind.options)
    await expectItWorks(cluster)
    const worker = cluster.worker('a')
    const before = new Map(worker.rights().map(({ slot, epoch }) => [slot, epoch]))
    await until(async () => (await admin.scard('skerry:kinds:keys:0')) > 0, 'replication')
    await master!.kill()
    await until(async () => (await admin.info('replication')).includes('role:master'), 'failover')
    await until(
      () => cluster.status().recovering === false && worker.rights().length === 32,
      'rights',
    )
    // Whoever lost its lease meanwhile works with higher epochs; nobody with a lower one.
    for (const { slot, epoch } of worker.rights()) {
      expect(epoch).toBeGreaterThanOrEqual(before.get(slot)!)
    }
    await until(() =>
      cluster.join({ id: 'c', address: 'localhost', port: 3 }).then(
        () => true,
        () => false,
      ),
    )
    const found = await Promise.all(['a', 'b', 'c'].map((id) => cluster.getNodeKeys(id)))
    expect(found.flat().sort()).toEqual([...keys].sort())
  })
})
