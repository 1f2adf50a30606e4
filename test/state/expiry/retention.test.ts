import { expect, test, vi } from 'vitest'
import { State } from '../../../src/state/state.ts'
import { LocalStore } from '../../../src/store/local.ts'
import type { Commit } from '../../../src/store/store.ts'
import { scene } from '../scene.ts'

const cleanupIntervalMs = 1

test.each([{ count: 1000 }, {}])(
  'retention by age beside %j deletes more entries than fit into one commit',
  async (count) => {
    const limit = { ...count, maxAgeMs: 1000, cleanupIntervalMs }
    const { values, fill, pass, paths } = await scene({ filters: { 'a/*': { limit } } })
    await fill(501)
    await pass(500)
    await values.set('a/young', 1)
    await pass(499)
    expect(await paths()).toHaveLength(502)
    await pass(2)
    expect(await paths()).toEqual(['a/young'])
    await pass(500)
    expect(await paths()).toEqual([])
  },
)

test('retention by count deletes the first path among entries with the same timestamp', async () => {
  const { store, pass, paths } = await scene({ filters: { 'a/*': { limit: { count: 2 } } } })
  await pass()
  const entries = ['a/2', 'a/1', 'a/3'].map((path) => ({
    path,
    created: 5n,
    updated: 0n,
    origin: 'b',
    data: '1',
  }))
  await store.merge(entries, { peer: 'b' }).then(() => pass())
  expect(await paths()).toEqual(['a/2', 'a/3'])
})

test('retention waits for the soonest of the entries that it finds at its start', async () => {
  const { store, env, values, pass, paths } = await scene()
  await values.set('a/2', 1).then(() => pass(30_000))
  for (const path of ['a/1', 'a/own']) await values.set(path, 1)
  const state = new State({
    store,
    env,
    filters: { 'a/*': { ttlMs: 60_000 }, 'a/own': { ttlMs: 1e9 } },
  })
  await pass(30_001)
  expect(await paths()).toEqual(['a/1', 'a/own'])
  await pass(60_000, 10_000)
  state.close()
  expect([await paths(), env.timers]).toEqual([['a/own'], 0])
})

test('retention reports a failed sweep, and repeats it after its interval', async () => {
  const { engine, fill, pass, paths, hookFailed } = await scene({
    filters: { 'a/*': { ttlMs: 1 } },
  })
  await fill(1)
  vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('full'))
  await pass(10_000)
  expect([await paths(), hookFailed.mock.calls]).toMatchObject([['a/0'], [[{ hook: 'ttlMs' }]]])
  await pass(10_000)
  expect(await paths()).toEqual([])
})

test.each(['newest', 'oldest'] as const)(
  'a batch that adds one entry and deletes another evicts none of the %s',
  async (keep) => {
    const { values, fill, pass, paths } = await scene({
      filters: { 'a/*': { limit: { count: 3, keep } } },
    })
    await fill(3)
    await values.batch([
      { op: 'set', path: 'a/3', data: 1 },
      { op: 'delete', path: 'a/1' },
    ])
    await pass()
    expect(await paths()).toEqual(['a/0', 'a/2', 'a/3'])
  },
)

test('entries of a range delete no longer count, even before their tombstones are written', async () => {
  const { values, fill, pass, paths } = await scene({
    filters: { 'a/*': { limit: { count: 20, keep: 'oldest' } } },
  })
  await fill(20)
  await values.delete('a/*')
  await Promise.all(Array.from({ length: 21 }, (_, n) => values.set(`a/new${n}`, 1)))
  await pass()
  expect(await paths()).toHaveLength(20)
})

test.each<[Partial<Commit>, number]>([
  [{ rewound: true }, 1],
  [{ deleted: ['a/*'] }, 1],
  [{ bulk: { patterns: ['*/1'], written: [] } }, 1],
  [{ deleted: ['b/*'], bulk: { patterns: ['c/*'], written: [] } }, 0],
])('after the commit %j a limit counts its entries anew %d times', async (commit, scans) => {
  const { store, announce, fill } = await scene({ filters: { 'a/*': { limit: { count: 2 } } } })
  await fill(2)
  const visit = vi.spyOn(store, 'visit')
  await announce(commit)
  expect(visit).toHaveBeenCalledTimes(scans)
})

test('a time to live needs a scan after a loss of writes, but none after a range delete', async () => {
  const { store, announce, fill } = await scene({ filters: { 'a/*': { ttlMs: 1000 } } })
  await fill(1)
  const visit = vi.spyOn(store, 'visit')
  await announce({ deleted: ['a/*'] })
  expect(visit).not.toHaveBeenCalled()
  await announce({ rewound: true })
  expect(visit).toHaveBeenCalledOnce()
})

test('a limit removes nothing if a range delete overtakes its count', async () => {
  const { store, env, values, announce, fill, paths } = await scene()
  await fill(2)
  let end!: () => void
  vi.spyOn(store, 'visit').mockImplementationOnce(async (_, visitor) => {
    void visitor({ path: 'a/gone', created: 1n, updated: 0n, origin: 'b', data: '1' })
    for (const entry of await values.text.list('a/*')) void visitor(entry)
    await new Promise<void>((resolve) => (end = resolve))
    return store.seq
  })
  const state = new State({
    store,
    env,
    filters: { 'a/*': { limit: { count: 2, keep: 'oldest' } } },
  })
  await announce({})
  await announce({ deleted: ['a/*'] })
  end()
  await announce({})
  state.close()
  expect(await paths()).toEqual(['a/0', 'a/1'])
})

test.each([
  ['newest', 2, 2, ['a/y', 'a/z']],
  ['oldest', 2, 2, ['a/x', 'a/y']],
  ['oldest', 600, 3, ['a/x', 'a/y', 'a/z']],
] as const)(
  'a limit that keeps the %s does not count %d expired entries towards its maximum of %d',
  async (keep, expired, count, kept) => {
    const { store, env, values, fill, pass, paths } = await scene()
    await fill(expired)
    await pass(2000)
    for (const name of 'xyz') await values.set(`a/${name}`, 1)
    const limit = { count, keep, maxAgeMs: 1000 }
    const state = new State({ store, env, filters: { 'a/*': { limit } } })
    await pass()
    state.close()
    expect(await paths()).toEqual(kept)
  },
)

test.each([() => 0, () => 1.5, () => expect.unreachable()])(
  'a countOf that gives no count is reported, and count applies instead: %s',
  async (countOf) => {
    const { fill, paths, hookFailed } = await scene({
      filters: { 'a/*': { limit: { count: 2, countOf } } },
    })
    await fill(3)
    expect(await paths()).toEqual(['a/1', 'a/2'])
    expect(hookFailed.mock.lastCall).toMatchObject([{ hook: 'limit', path: 'a/*' }])
  },
)

test('an entry that is created anew counts from its new time', async () => {
  const { take, values, pass, paths } = await scene({ filters: { 'a/*': { limit: { count: 2 } } } })
  await pass()
  for (const [at, path] of ['a/1', 'a/2', 'a/1'].entries()) await take(path, BigInt(at + 1))
  await values.set('a/3', 1).then(() => pass())
  expect(await paths()).toEqual(['a/1', 'a/3'])
})

test('an entry that expires sooner than all others brings the sweep forward', async () => {
  const limit = { maxAgeMs: 100_000, cleanupIntervalMs: 1 }
  const { env, take, fill, pass, paths } = await scene({ filters: { 'a/*': { limit } } })
  await fill(1)
  const { timers } = env
  await take('a/old', env.now() - 90_000_000_000n)
  expect(env.timers).toBe(timers)
  await pass(10_002)
  expect(await paths()).toEqual(['a/0'])
})

test('a time to live beyond the longest timer of Node is awaited in parts', async () => {
  const { env, fill, pass, paths } = await scene({ filters: { 'a/*': { ttlMs: 2 ** 32 } } })
  const setTimer = vi.spyOn(env, 'setTimer')
  await fill(1)
  await pass(2 ** 32 + 20_000, 2 ** 30)
  expect(Math.max(...setTimer.mock.calls.map(([ms]) => ms))).toBe(2 ** 31 - 1)
  expect(await paths()).toEqual([])
})

test('an eviction that changes nothing is tried again after the interval, not at once', async () => {
  const { store, fill, pass, paths } = await scene({ filters: { 'a/*': { limit: { count: 1 } } } })
  await pass()
  const write = store.write.bind(store)
  vi.spyOn(store, 'write')
    .mockImplementationOnce(write)
    .mockImplementationOnce((all) => write(all.map((one) => ({ ...one, decide: () => undefined }))))
  await fill(502)
  await pass(9999)
  expect(await paths()).toHaveLength(502)
  await pass(1)
  expect(await paths()).toEqual(['a/501'])
})

test('an entry that replaces the one to be evicted is spared', async () => {
  const { store, env, take, fill, pass, paths } = await scene({
    filters: { 'a/*': { limit: { count: 1 } } },
  })
  await fill(1)
  const write = store.write.bind(store)
  vi.spyOn(store, 'write').mockImplementationOnce(async (writes) => {
    await take('a/0', env.now() + 9n)
    return write(writes)
  })
  await take('a/1', env.now() + 5n)
  await pass(10_000)
  expect(await paths()).toEqual(['a/0'])
})

test('a state that closes during a sweep reports nothing, leaves no timer, and evicts no more', async () => {
  const { env, store, state, fill, paths, hookFailed } = await scene({
    filters: { 'a/*': { limit: { count: 1, maxAgeMs: 1000 } } },
  })
  await fill(1)
  vi.spyOn(store, 'write')
    .mockImplementationOnce(LocalStore.prototype.write.bind(store))
    .mockImplementationOnce(async () => {
      state.close()
      throw new Error('closed')
    })
  await fill(2)
  await fill(3)
  expect([hookFailed.mock.calls, env.timers, (await paths()).length]).toEqual([[], 0, 3])
})
