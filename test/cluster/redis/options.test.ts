import { Cluster } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'
import { severalNodesIn } from '../../../src/cluster/redis/address.ts'
import { connect, type RedisOptions } from '../../../src/cluster/redis/connection.ts'
import { newClient } from '../../../src/cluster/redis/driver.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'
import { HeldLink } from '../../store/held-link.ts'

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

test.each<[RedisOptions, object]>([
  [{ url: 'redis://[::1]/3' }, { host: '::1', port: 6379, db: 3 }],
  [
    { url: 'redis://127.0.0.1:1/3', database: 4, tls: true },
    { db: 4, tls: {} },
  ],
  [
    { sentinel: { name: 'm', nodes: ['127.0.0.1:1'], password: 'p', tls: true } },
    { sentinelPassword: 'p', sentinelTLS: {} },
  ],
])('%j configures a client', (options, configured) => {
  expect(newClient(options).options).toMatchObject(configured)
})

test.each([{ url: 'no url' }, { url: 'redis://127.0.0.1/x' }, { database: 1.5 }])(
  '%j configures no client',
  (options) => {
    expect(() => newClient(options)).toThrow(
      expect.objectContaining({ code: 'SKERRY_OPTION_INVALID' }),
    )
  },
)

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

async function started(context: { skip(why: string): void }) {
  const why = whyNoRedis()
  if (why) context.skip(why)
  const redis = await RedisServer.start()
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
