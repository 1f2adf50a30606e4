import { Redis } from 'ioredis'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { redisStore } from '../../../src/redis.ts'
import { severalNodesIn } from '../../../src/cluster/redis/address.ts'
import { startRedisCluster, startSentinel } from '../../cluster/redis/kinds.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'
import { Client } from '../../server/client.ts'
import { failure, runningNode } from '../../server/running.ts'

beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})

/** A Redis, its operator, and a way to start servers on it. */
async function onRedis() {
  const redis = await RedisServer.start()
  onTestFinished(() => redis.stop())
  const admin = new Redis(redis.url)
  onTestFinished(() => admin.disconnect())
  const start = (leaseMs = 1500) =>
    runningNode({ memory: false, maxClockDriftMs: 1000, store: redisStore(redis.url, { leaseMs }) })
  return { admin, start }
}

const post = ({ url }: Server, path: string, body: unknown) =>
  fetch(`${url}/${path}`, { method: 'POST', body: JSON.stringify(body) })

const fill = ({ store }: Server, count: number) =>
  store.write(
    Array.from({ length: count }, (_, n) => ({ path: `röws/${n}`, decide: () => `${n}` })),
  )

async function listed({ url }: Server, query = ''): Promise<number[]> {
  const entries = (await (await fetch(`${url}/röws/*${query}`)).json()) as { data: number }[]
  return entries.map(({ data }) => data)
}

test('after FLUSHALL, old and new watchers see what is left, and the status reports the loss', async () => {
  const { admin, start } = await onRedis()
  const first = await start()
  await fill(first, 10)
  await first.close()
  // This server has only the later write in its memory.
  const node = await start()
  await post(node, 'röws/late', 10)
  const seenBy = ({ watcher }: Client) => (watcher.copy as unknown[] | undefined)?.length
  const old = await Client.open(node.url, 'röws/*')
  await expect.poll(() => seenBy(old)).toBe(11)
  await admin.flushall()
  await expect.poll(() => seenBy(old)).toBe(1)
  expect(await listed(node, '?limit=20')).toEqual([10])
  const fresh = await Client.open(node.url, 'röws/*')
  await post(node, 'röws/next', 11)
  await expect.poll(() => [seenBy(old), seenBy(fresh)]).toEqual([2, 2])
  expect(node.status().lostWrites).toBe(
    'Redis was emptied after change 11; this server writes the last 1 again',
  )
})

test('a Redis that is back empty and without its log is not reported as durable, and accepts no write', async () => {
  const { admin, start } = await onRedis()
  const node = await start()
  await fill(node, 1)
  await admin.config('SET', 'appendonly', 'no')
  await admin.flushall()
  await expect.poll(() => node.status()).toMatchObject({ durable: false, ready: false })
  expect(node.status().diskError).toContain("appendonly is 'no'")
  expect(await failure(await post(node, 'a', 1))).toMatchObject({
    code: 'SKERRY_REDIS_NOT_DURABLE',
  })
  await admin.config('SET', 'appendonly', 'yes')
  await expect.poll(() => node.status()).toMatchObject({ durable: true, ready: true, disk: 'ok' })
  expect(await listed(node)).toEqual([0])
})

test('a Redis that is out of memory shows at every server, and accepts deletes', async () => {
  const { admin, start } = await onRedis()
  const nodes = [await start(), await start()] as const
  await fill(nodes[0], 2)
  await admin.config('SET', 'maxmemory', '1')
  for (const node of nodes) {
    await expect.poll(() => node.status()).toMatchObject({ disk: 'full', ready: false })
    expect(await failure(await post(node, 'a', 1))).toEqual({
      status: 503,
      code: 'SKERRY_REDIS_FULL',
    })
  }
  expect((await fetch(`${nodes[1].url}/röws/0`, { method: 'DELETE' })).ok).toBe(true)
  expect(await listed(nodes[0], '?limit=5')).toEqual([1])
  await admin.config('SET', 'maxmemory', '0')
  for (const node of nodes) await expect.poll(() => node.status().ready).toBe(true)
})

test('a page of a list costs its own length, also with the data of 0.1.0', async () => {
  const { admin, start } = await onRedis()
  const node = await start(60_000)
  await fill(node, 1500)
  const all = await listed(node)
  const sent = async () =>
    Number(/total_net_output_bytes:(\d+)/.exec(await admin.info('stats'))![1])
  const cost = async (query: string) => {
    const before = await sent()
    await listed(node, query)
    return (await sent()) - before
  }
  expect(await cost('?limit=20')).toBeLessThan((await cost('')) / 10)
  // That version has no index by creation.
  await admin.zremrangebylex('skerry:{default}:index', '[i', '(j')
  await admin.hdel('skerry:{default}:head', 'indexedTo')
  expect(await listed(node, '?limit=20')).toEqual(all.slice(0, 20))
  expect(await listed(node, '?limit=1200')).toEqual(all.slice(0, 1200))
  expect(await listed(node, '?limit=1200&order=asc')).toEqual(all.toReversed().slice(0, 1200))
  for (const reverse of [true, false]) {
    const walked: number[] = []
    for await (const { data } of node.store.creations!.entries('röws/*', { reverse }))
      walked.push(Number(data))
    expect(walked).toEqual(reverse ? all : all.toReversed())
  }
  expect(await cost('?limit=20')).toBeLessThan((await cost('')) / 10)
})

test('imports and forget work at a server that does not lead', async () => {
  const { start } = await onRedis()
  const [leader, other] = [await start(9000), await start(9000)]
  const line = (data: number, aheadMs: number) =>
    `{"path":"röws/${data}","created":${Date.now() + aheadMs}000000,"updated":0,"data":${data}}\n`
  // The second version is deferred, and only the leader shows it when its time has come.
  const body = line(1, 0) + line(2, 2000)
  const imported = await fetch(`${other.url}/_skerry/import`, { method: 'POST', body })
  expect(await imported.json()).toEqual({ entries: 2, changed: 2 })
  await expect.poll(() => listed(other)).toEqual([2, 1])

  const shop = await runningNode({ id: 'shop', leader: leader.url })
  const forget = () => post(other, '_skerry/forget', { node: 'shop' })
  await expect.poll(() => leader.status().sync.peers).toMatchObject([{ linked: true }])
  expect(await failure(await forget())).toEqual({ status: 409, code: 'SKERRY_PEER_LINKED' })
  await shop.close()
  await expect.poll(async () => (await forget()).status).toBe(200)
  expect(leader.status().sync.peers).toMatchObject([{ peer: 'shop', forgotten: true }])
  expect(other.status().leads).toBe(false)
})

test.each([
  ['Sentinel', startSentinel],
  ['Cluster', startRedisCluster],
])('one address names a Redis with %s, for the store and the registry', async (_, startKind) => {
  const kind = await startKind()
  onTestFinished(() => kind.stop())
  const { sentinel, cluster: nodes } = kind.options
  const address = sentinel
    ? `redis+sentinel://${sentinel.nodes.join()}/${sentinel.name}`
    : `redis+cluster://${nodes!.join()}`
  const node = await runningNode({ memory: false, store: redisStore(address) })
  await fill(node, 2)
  expect(await listed(node, '?limit=1')).toEqual([1])
  const { createCluster } = await import('../../../src/cluster.ts')
  const cluster = createCluster({ registry: address, monitor: false })
  onTestFinished(() => cluster.destroy())
  await cluster.start()
  expect(await cluster.distribute(['a'])).toBe(1)
})

test('an address of sentinels carries credentials, TLS and the database', () => {
  expect(severalNodesIn('rediss+sentinel://me:a%40b@one:1,[::1]:2/main/3?sentinel-auth')).toEqual({
    url: 'rediss://me:a%40b@one:1/3',
    sentinel: { name: 'main', nodes: ['one:1', '[::1]:2'], password: 'a@b' },
  })
})

test.each([
  'redis+sentinel://:hush@a:1',
  'redis+cluster://:hush@a:1,b',
  'redis+cluster://:hush@a:1/2',
])('the address %s is refused without its password', (address) =>
  expect(() => severalNodesIn(address)).toThrow(/^(?!.*hush).*give redis\+/),
)
