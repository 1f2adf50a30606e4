import { Redis } from 'ioredis'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Entry } from '../../../src/core/entry.ts'
import type { RedisOptions } from '../../../src/cluster/redis/connection.ts'
import { newClient } from '../../../src/cluster/redis/driver.ts'
import { resolveRedisOptions } from '../../../src/features/redis/store/options.ts'
import { RedisStore } from '../../../src/features/redis/store/store.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import type { Store } from '../../../src/store/store.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'

const code = (name: string) => ({ code: `SKERRY_${name}` })
const soon = <T>(read: () => T) => expect.poll(read, { interval: 5 })

test.each([
  ['name', 'x'.repeat(200), ['x'.repeat(201), 'a{b}', 1]],
  ['prefix', 'a:b', ['', 'a b']],
  ['durability', 'relaxed', ['some']],
  ['leaseMs', 100, [99, 100.5]],
  ['timeoutMs', 3_600_000, [3_600_001]],
])('the option %s of a store is checked', (name, good, bad) => {
  expect(() => resolveRedisOptions('redis://127.0.0.1', { [name]: good })).not.toThrow()
  for (const value of bad)
    expect(() => resolveRedisOptions('redis://127.0.0.1', { [name]: value })).toThrow(name)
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
    expect(() => newClient(options)).toThrow(expect.objectContaining(code('OPTION_INVALID')))
  },
)

describe('on Redis', () => {
  let redis: RedisServer | undefined
  let admin: Redis
  beforeAll(async () => {
    if (whyNoRedis()) return
    redis = await RedisServer.start()
    admin = new Redis(redis.url)
  })
  afterAll(async () => {
    if (redis) admin.disconnect()
    await redis?.stop()
  })
  beforeEach(async (context) => {
    const why = whyNoRedis()
    if (why) context.skip(why)
    await admin.flushall()
  })

  async function open(env = machineEnv, durability: 'full' | 'relaxed' = 'relaxed') {
    const store = await RedisStore.open(resolveRedisOptions(redis!.url, { durability }), env)
    onTestFinished(() => store.close())
    return store
  }
  const set = (store: Store, path: string, data: string | null = '1') =>
    store.write([{ path, decide: () => data }])

  test('a delivery takes effect once, on whichever server it is repeated', async () => {
    const [one, other] = [await open(), await open()]
    const stamp = one.time()
    const delivery = {
      path: 'a',
      stamp,
      decide: () => '1',
      place: { outbox: 'client.o', span: [0n, stamp] as const },
    }
    expect(await one.deliver('client.c', [delivery])).toEqual([{ path: 'a', outcome: 'written' }])
    await set(one, 'a', null)
    for (const origin of ['client.c', 'client.d'])
      expect(await other.deliver(origin, [delivery])).toEqual([{ path: 'a', outcome: 'known' }])
    expect(
      await other.deliver('client.c', [{ path: 'b', stamp, decide: () => '1' }]),
    ).toMatchObject([{ outcome: 'known' }])
    expect(
      await other.deliver('client.e', [{ path: 'a', stamp, decide: () => '1' }]),
    ).toMatchObject([{ outcome: 'overruled' }])
  })

  test('another server follows a commit that is too large for a notice, over several pages', async () => {
    const [one, other] = [await open(), await open()]
    const [seen, before] = [new Set<string>(), await other.digest('**')]
    other.watch(({ changes }) => changes.forEach(({ entry }) => seen.add(entry.path)))
    const data = JSON.stringify('x'.repeat(300))
    await one.write(
      Array.from({ length: 1001 }, (_, n) => ({ path: `a/${n}`, decide: () => data })),
    )
    await soon(() => seen.size).toBe(1001)
    expect([before.count(0, 0), (await other.digest('**')).root()]).toEqual([
      0,
      (await one.digest('**')).root(),
    ])
  })

  test('a server that has missed notices learns of a released version and of a delete', async () => {
    const [one, other] = [await open(), await open()]
    const ahead: Entry = {
      path: 'late',
      created: one.time() + 3_600_000_000_000n,
      updated: 0n,
      origin: 'b',
      data: '1',
    }
    await set(one, 'gone')
    await one.merge([ahead], { peer: 'b' })
    await soon(() => other.seq).toBe(2)
    const changes = new Map<string, unknown>()
    other.watch((commit) =>
      commit.changes.forEach(({ entry, before, after }) =>
        changes.set(entry.path, [!!before, !!after]),
      ),
    )
    await admin.call('CLIENT', 'KILL', 'TYPE', 'pubsub')
    one.correctClock(3_600_000_000_000n)
    await set(one, 'gone', null)
    await soon(() => Object.fromEntries(changes)).toEqual({
      late: [false, true],
      gone: [true, false],
    })
  })

  test('a Redis without its replicas is unavailable for writes, which are not stored', async () => {
    const store = await open()
    await admin.config('SET', 'min-replicas-to-write', 1)
    onTestFinished(async () => void (await admin.config('SET', 'min-replicas-to-write', 0)))
    await expect(set(store, 'a')).rejects.toMatchObject(code('REDIS_UNAVAILABLE'))
    expect(await store.read('a')).toBeUndefined()
  })

  test('a user who may not read the configuration gets no durable store', async () => {
    await admin.call('ACL', 'SETUSER', 'default', '-config')
    onTestFinished(async () => void (await admin.call('ACL', 'SETUSER', 'default', '+config')))
    await expect(open(machineEnv, 'full')).rejects.toThrow(/not permitted/)
    expect((await open()).durable).toBe(false)
    await (await registry()).close()
  })

  test('a store of a newer format is refused', async () => {
    await (await open()).close()
    await admin.hset('skerry:{default}:head', 'format', 3)
    await expect(open()).rejects.toMatchObject(code('DATA_DIR_NEWER'))
  })

  test('a relayed request fails in the end if no server answers, and hides unknown errors', async () => {
    const setTimer = vi.fn((_delayMs: number, _callback: () => void) => vi.fn())
    const [one, other] = [await open(), await open({ ...machineEnv, setTimer })]
    const unanswered = other.relay.ask({ forget: 'a' })
    setTimer.mock.lastCall![1]()
    await expect(unanswered).rejects.toMatchObject(code('LEASE_LOST'))
    one.relay.handler = () => Promise.reject(new Error('secret'))
    await expect(other.relay.ask({ forget: 'a' })).rejects.toMatchObject(code('INTERNAL'))
  })

  async function registry() {
    const { RedisRegistry } = await import('../../../src/cluster/redis/registry.ts')
    const opened = new RedisRegistry({ url: redis!.url }, 'skerry', 'test')
    onTestFinished(() => opened.close())
    await opened.open(1)
    return opened
  }

  test('a checkpoint needs the current claim on its slot, and leaves with its key', async () => {
    const opened = await registry()
    const { run, leadership } = await opened.head()
    await opened.endRecovery(leadership.term, run)
    for (const session of ['s', 't']) await opened.openSession(session, 'w')
    const { granted } = (await opened.claim('s', 0, [0])) as {
      granted: readonly { slot: number; epoch: number }[]
    }
    await opened.addKeys(new Map([[0, ['k']]]))
    const save = (session: string, lag = 0) =>
      opened.saveCheckpoint(
        session,
        { slot: 0, epoch: granted[0]!.epoch - lag },
        { key: 'k', text: `${session}${lag}` },
      )
    expect([await save('s'), await save('s', 1), await save('t'), await save('u')]).toEqual([
      'done',
      'moved',
      'moved',
      'unknown',
    ])
    expect(await opened.checkpoint('k')).toBe('s0')
    await opened.removeKeys(new Map([[0, ['k']]]))
    expect(await opened.checkpoint('k')).toBeUndefined()
  })

  test('a reasserted slot goes to the higher epoch, and only its holder releases it', async () => {
    const opened = await registry()
    const epoch = Date.now() * 2
    const reassert = (session: string, lead: number) =>
      opened.reassert({ session, worker: 'w' }, [{ slot: 0, epoch: epoch + lead }])
    expect([await reassert('a', 0), await reassert('b', 2), await reassert('c', 1)]).toEqual([
      [0],
      [0],
      [],
    ])
    await opened.endRecovery(0, 'another run')
    expect(await opened.claim('b', 0, [0])).toBe('recovering')
    await opened.endRecovery(0, (await opened.head()).run)
    await opened.release('a', 0, [0])
    expect([await reassert('a', 9), await opened.rights()]).toEqual(['closed', new Map([[0, 'b']])])
    expect(await opened.claim('b', 0, [0])).toEqual({ granted: [{ slot: 0, epoch: epoch + 3 }] })
  })
})
