import { Cluster } from 'ioredis'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LeaseWatch } from '../../../src/core/lease.ts'
import { severalNodesIn } from '../../../src/cluster/redis/address.ts'
import { connect, type RedisOptions } from '../../../src/cluster/redis/connection.ts'
import { newClient } from '../../../src/cluster/redis/driver.ts'
import { resolveRedisOptions } from '../../../src/features/redis/store/options.ts'
import { RedisStore } from '../../../src/features/redis/store/store.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'
import { runningNode } from '../../server/running.ts'
import { HeldLink } from '../../store/held-link.ts'

test('a store has the defaults of the manual', () => {
  expect(resolveRedisOptions('redis://127.0.0.1:1', { prefix: 'p' })).toEqual({
    connection: { url: 'redis://127.0.0.1:1', timeoutMs: 5000 },
    base: 'p:{default}:',
    durability: 'full',
    leaseMs: 5000,
    timeoutMs: 5000,
  })
})

test.each<[RedisOptions, object]>([
  [{ url: 'redis://m%40e:a%25b@127.0.0.1:1' }, { username: 'm@e', password: 'a%b', port: 1 }],
  [
    { url: 'redis://a:b@127.0.0.1:1', username: 'c', password: 'd' },
    { username: 'c', password: 'd' },
  ],
  [{ timeoutMs: 7 }, { connectTimeout: 7, commandTimeout: 7 }],
  [{ url: 'redis+sentinel://[::1]:2/m/3' }, { sentinels: [{ host: '::1', port: 2 }], db: 3 }],
])('%j configures a client, which does not connect yet', (options, configured) => {
  expect(newClient(options)).toMatchObject({ options: configured, status: 'wait' })
})

test('only the READONLY of a demoted master makes a client reconnect', () => {
  const client = newClient({ url: 'redis://127.0.0.1:1' })
  const reconnects = (reply: string) =>
    client instanceof Cluster ? undefined : client.options.reconnectOnError!(new Error(reply))
  expect(['READONLY You', 'OOM command'].map(reconnects)).toEqual([true, false])
})

test('sentinels get the password only if the address asks for it', () => {
  expect(severalNodesIn('redis+sentinel://:hush@a:1/m')?.sentinel).toEqual({
    name: 'm',
    nodes: ['a:1'],
  })
})

test.each<RedisOptions>([
  { url: 'redis://:hush%@127.0.0.1:1' },
  { url: 'redis://%:hush@127.0.0.1:1' },
  { url: 'redis+sentinel://:hush%@127.0.0.1:1/m' },
  { url: 'http://:hush@127.0.0.1:1' },
  { cluster: ['127.0.0.1:1'], database: 1 },
  { cluster: ['127.0.0.1'] },
  { database: -1 },
])('%j is refused as an invalid option, without its password', (options) => {
  const message = expect.not.stringContaining('hush') as string
  expect(() => newClient(options)).toThrow(
    expect.objectContaining({ code: 'SKERRY_OPTION_INVALID', message }),
  )
})

async function started(context: { skip(why: string): void }, ...flags: string[]) {
  const why = whyNoRedis()
  if (why) context.skip(why)
  const redis = await RedisServer.start(...flags)
  onTestFinished(() => redis.stop())
  return redis
}

test('a client stops connecting when its owner closes', async (context) => {
  const link = await HeldLink.to((await started(context)).port)
  onTestFinished(() => link.close())
  const [client, closing] = [
    newClient({ url: link.url, timeoutMs: 3_600_000 }),
    new AbortController(),
  ]
  void link.standStillAt('info').then(() => closing.abort())
  await expect(connect(client, 3_600_000, closing.signal)).rejects.toThrow('no connection')
  await expect.poll(() => client.status).toBe('end')
})

test('the options of a node name its store on Redis, and may accept a Redis that is not durable', async (context) => {
  const { url } = await started(context, '--appendfsync', 'no')
  const options = { memory: false, redis: url, redisName: 'shop' }
  await expect(runningNode(options)).rejects.toMatchObject({ code: 'SKERRY_REDIS_NOT_DURABLE' })
  const node = await runningNode({ ...options, redisDurability: 'relaxed' })
  const admin = newClient({ url })
  onTestFinished(() => admin.disconnect())
  await connect(admin)
  expect(await admin.hget('skerry:{shop}:head', 'nodeId')).toBe(node.id)
})

test('the option storeLeaseMs sets the lease after which another server takes over', async (context) => {
  const options = { memory: false, redis: (await started(context)).url, storeLeaseMs: 12_000 }
  const leases = vi.spyOn(LeaseWatch.prototype, 'observe')
  onTestFinished(() => leases.mockRestore())
  await runningNode(options)
  await runningNode(options)
  await expect.poll(() => leases.mock.contexts.length).toBeGreaterThan(0)
  const watch = leases.mock.contexts[0] as LeaseWatch
  const record = { holder: 'silent', term: 9, beat: 0 }
  const isFree = [0, 11_999, 12_000].map((nowMs) => {
    watch.observe(record, nowMs)
    return watch.isFree(record)
  })
  expect(isFree).toEqual([false, false, true])
})

test.for([
  ['of another node', 'OPTION_INVALID', ['HSET', 'skerry:{default}:head', 'nodeId', 'other']],
  ['without a format', 'CODEC_INVALID', ['HDEL', 'skerry:{default}:head', 'format']],
  [
    'without a right to subscribe',
    'REDIS_UNAVAILABLE',
    ['ACL', 'SETUSER', 'default', '-subscribe'],
  ],
] as const)('a store %s is refused, and its connections are closed', async (row, context) => {
  const [, name, [command, ...given]] = row
  const { url } = await started(context)
  const open = () => RedisStore.open(resolveRedisOptions(url, {}), machineEnv, { nodeId: 'here' })
  await (await open()).close()
  const admin = newClient({ url })
  onTestFinished(() => admin.disconnect())
  await connect(admin)
  await admin.call(command, ...given)
  await expect(open()).rejects.toMatchObject({ code: `SKERRY_${name}` })
  await expect.poll(() => admin.info('clients')).toMatch(/^connected_clients:1\r/m)
})
