import { expect, test, vi } from 'vitest'
import { State } from '../../src/state/state.ts'
import { scene } from './scene.ts'

const cleanupIntervalMs = 1

test.each([{ count: 1000 }, {}])(
  'retention by age beside %j deletes more than one step holds',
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

test('retention by count deletes the first path among entries of one time', async () => {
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
