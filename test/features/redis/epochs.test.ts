import { expect, test, vi } from 'vitest'
import { checkDurability } from '../../../src/features/redis/store/durability.ts'
import { RedisHealth } from '../../../src/features/redis/store/health.ts'
import { VirtualEnv } from '../../../src/testing.ts'
import { merge, seen, set, version } from '../../../src/testing/store/scene.ts'
import { BASE, code, holdNotices, HOUR_MS, sharedRedis, soon } from './scene.ts'

const { open, admin } = sharedRedis()

/** Saves the store's keys, and returns a function that puts them back, like a failover to a replica that lags. */
async function snapshot(): Promise<() => Promise<unknown>> {
  const keys = await admin().keys('*')
  const dumps = await Promise.all(keys.map((key) => admin().dumpBuffer(key)))
  const commands = keys.map((key, at) => ['restore', key, 0, dumps[at]])
  return () =>
    admin()
      .multi([['flushall'], ...commands])
      .exec()
}

test('a write that finds Redis rolled back starts an epoch, and the lost changes return without a report', async () => {
  const { store, server, commits } = await open()
  await set(store, 'a', '1')
  const setBack = await snapshot()
  await set(store, 'b', '1')
  const position = { epoch: store.epoch, run: store.run, seq: 1 }
  await store.saveCheckpoints([{ peer: 'p', key: '**', position, ownEpoch: store.epoch }])
  const led = vi.fn()
  store.lead(led)
  await setBack()
  expect((await set(store, 'c', '1')).seq).toBeGreaterThan(2)
  await server.lease.beatNow()
  await soon(async () => seen(await store.list('*'))).toEqual({ a: '1', b: '1', c: '1' })
  expect([store.knows(position), store.formerly, store.checkpoint('p', '**')]).toEqual([
    false,
    [],
    undefined,
  ])
  // Acknowledgements may be lost too, so all that Redis has kept counts as acknowledged.
  expect([1, 2].map((seq) => store.wasAcknowledged('a', seq))).toEqual([true, false])
  expect(led.mock.calls).toEqual([[true], [false], [true]])
  expect([store.disk.damage.lost, commits.filter(({ rewound }) => rewound)]).toEqual([
    undefined,
    [],
  ])
})

test('a server that remembers only some lost changes reports the loss, and notifies listeners once', async () => {
  const first = await open()
  await set(first.store, 'a', '1')
  const setBack = await snapshot()
  await set(first.store, 'b', '1')
  await first.store.close()
  const { store, server, commits } = await open()
  await set(store, 'c', '1')
  const [early, late] = [vi.fn(), vi.fn()]
  store.disk.damage.watch(early)
  await setBack()
  for (let count = 0; count < 3; count++) await server.lease.beatNow()
  store.disk.damage.watch(late)
  expect(store.disk.damage.lost).toBe(
    'Redis went back to change 1 after change 3; this server writes the last 1 again',
  )
  expect(seen(await store.list('*'))).toEqual({ a: '1', c: '1' })
  const rewinds = commits.filter(({ rewound }) => rewound)
  expect([early.mock.calls, late.mock.calls, rewinds].map(({ length }) => length)).toEqual([
    1, 1, 1,
  ])
})

test.each([
  ['another process', ['process', 'other'], true],
  ['a long time without a heartbeat', ['lookedAt', '1'], true],
  ['nothing else', [], false],
])('a new replication id of Redis with %s starts an epoch: %j %s', async (_, fields, isNew) => {
  const { store, server } = await open()
  const { epoch } = store
  await admin().hset(`${BASE}head`, 'replid', 'before', ...fields)
  await server.lease.beatNow()
  expect(store.epoch !== epoch).toBe(isNew)
  expect(await admin().hget(`${BASE}head`, 'replid')).not.toBe('before')
})

test('a server that starts after a failover begins a new epoch, and the others adopt it', async () => {
  const one = await open()
  const { epoch } = one.store
  await admin().hset(`${BASE}head`, 'replid', 'before', 'process', 'other')
  const other = await open()
  expect(other.store.epoch).not.toBe(epoch)
  await soon(() => one.store.epoch).toBe(other.store.epoch)
})

test('other servers adopt a corrected clock and its epoch, and the holder keeps its links', async () => {
  const [one, other] = [await open(), await open()]
  const [right, led, { epoch, run }] = [one.env.now(), vi.fn(), one.store]
  await merge(one.store, version('theirs', 0, '1'))
  for (const { env } of [one, other]) env.stepClock(HOUR_MS)
  await set(other.store, 'a', '1')
  await soon(() => one.store.seq).toBe(2)
  for (const { env } of [one, other]) env.stepClock(-HOUR_MS)
  for (const { store } of [one, other]) store.lead(led)
  await expect(other.store.renewEpoch()).rejects.toMatchObject(code('LEASE_LOST'))
  expect(await one.store.restamp()).toBe(1)
  await soon(() => other.store.formerly).toEqual([epoch])
  const knows = (seq: number) => other.store.knows({ epoch, run, seq })
  expect([knows(2), knows(3), other.store.run]).toEqual([true, false, one.store.run])
  expect((await set(other.store, 'b', '1')).entry!.created - right).toBeLessThan(1000n)
  expect(led.mock.calls).toEqual([[true], [false]])
})

test('Redis counts as full for a while after it refused a write, and its free memory is shown', () => {
  const env = new VirtualEnv()
  const health = new RedisHealth(env, 1000)
  const told: unknown[] = []
  health.watch((trouble) => told.push([env.monotonicMs(), trouble?.kind]))
  health.noteOutOfMemory()
  for (const ms of [999, 1, 1]) {
    env.advance(ms)
    health.noteMemory({ isFull: false, usedBytes: 3, maxBytes: 10 })
  }
  expect([told, health.space]).toEqual([
    [
      [0, 'full'],
      [1000, undefined],
    ],
    { usedBytes: 3, freeBytes: 7 },
  ])
  health.noteMemory({ isFull: false, usedBytes: 3, maxBytes: 0 })
  expect(health.space).toBeUndefined()
})

test('a server that slept through two epochs writes again what the first of them lost', async () => {
  const sleeper = await open()
  await set(sleeper.store, 'a', '1')
  const setBack = await snapshot()
  await set(sleeper.store, 'b', '1')
  holdNotices(sleeper.server)
  const beat = vi.spyOn(sleeper.server.lease, 'beatNow').mockResolvedValue()
  await setBack()
  for (const path of ['c', 'd']) {
    await admin().hset(`${BASE}head`, 'replid', 'before', 'process', 'other')
    await set((await open()).store, path, '1')
  }
  beat.mockRestore()
  await sleeper.server.lease.beatNow()
  expect(seen(await sleeper.store.list('*'))).toEqual({ a: '1', b: '1', c: '1', d: '1' })
})

test('a renewal that another server has overtaken adopts the epoch of that one', async () => {
  const { store } = await open()
  await admin().hset(`${BASE}head`, 'epoch', 'theirs')
  await store.renewEpoch()
  expect(store.epoch).toBe('theirs')
})

test('a former epoch of an earlier release, which has no end, is kept by a renewal', async () => {
  await (await open()).store.close()
  await admin().hset(`${BASE}head`, 'formerly', 'old')
  const { store, server } = await open()
  const { epoch } = store
  await server.renewEpoch(0n)
  expect([store.formerly, store.knows({ epoch: 'old', run: '?', seq: 9 })]).toEqual([
    [epoch, 'old'],
    true,
  ])
})

test('a server that wins the lease just before a failover starts a new epoch', async () => {
  const [one, other] = [await open(), await open()]
  const { epoch } = other.store
  const head = other.keyspace.head.bind(other.keyspace)
  await other.server.lease.beatNow()
  vi.spyOn(other.keyspace, 'head').mockImplementationOnce(async () => {
    await admin().hset(`${BASE}head`, 'replid', 'before', 'process', 'other')
    return head()
  })
  const epochs: string[] = []
  other.store.lead((leads) => leads && epochs.push(other.store.epoch))
  await one.store.close()
  await soon(() => epochs.length).toBe(1)
  expect(epochs[0]).not.toBe(epoch)
})

test('a store is unavailable once the heartbeat that a notice asks for has failed', async () => {
  const { store, keyspace } = await open()
  vi.spyOn(keyspace, 'beat').mockRejectedValue(new Error('LOADING'))
  await admin().publish(`${BASE}news`, 'lease\n')
  await soon(() => store.available).toBe(false)
})

test('a Redis that does not answer is not mistaken for one that is not durable', async () => {
  const { keyspace } = await open()
  keyspace.close()
  await expect(checkDurability(keyspace.client, 'relaxed')).rejects.toThrow(/closed|writeable/)
})
