import { expect, test, vi } from 'vitest'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { rangeDeleteOp } from '../../src/store/range-delete.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { dataAt, merge, put, version } from './suite/scene.ts'
import { passTime } from '../rules/time.ts'
import { kept, open as openWithHistory } from './version-history.ts'

const HOUR_MS = 3_600_000

async function scene() {
  const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
  const open = () => LocalStore.open(engine, env, { nodeId: 'here', maxClockDriftMs: 1000 })
  return { env, engine, open, store: await open() }
}

test('a failed release is repeated a second later, though a later version arrives meanwhile', async () => {
  const { env, engine, store } = await scene()
  await merge(store, version('soon', 2000, '1'))
  vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('EIO'))
  await passTime(env, 1001)
  await merge(store, version('late', HOUR_MS, '1'))
  expect(await dataAt(store, 'soon')).toBeUndefined()
  await passTime(env, 1000)
  expect(await dataAt(store, 'soon')).toBe('1')
})

test('a later version does not delay the release of a sooner one, and is released after it', async () => {
  const { env, store } = await scene()
  for (const ms of [2000, 9000, 5000]) await merge(store, version(`${ms}`, ms, '1'))
  const hidden = async (limit = 9) => (await store.aside(limit)).map(({ path }) => path)
  expect([await hidden(2), env.timers]).toEqual([['2000', '5000'], 1])
  await passTime(env, 1001)
  expect(await hidden()).toEqual(['5000', '9000'])
  await passTime(env, 3000)
  expect(await hidden()).toEqual(['9000'])
})

test('a version that a jump of the wall clock makes due is released within an hour', async () => {
  const { env, store } = await scene()
  await merge(store, version('a', 9 * HOUR_MS, '1'))
  env.stepClock(9 * HOUR_MS)
  await passTime(env, HOUR_MS)
  expect(await dataAt(store, 'a')).toBe('1')
})

test('a store that is closed during a release leaves no timer', async () => {
  const { env, store } = await scene()
  await merge(store, version('soon', 2000, '1'), version('late', HOUR_MS, '1'))
  env.advance(1001)
  await store.close()
  await passTime(env, 0)
  expect(env.timers).toBe(0)
})

test('the list of overruled versions is cut to the newest 1,000 as it grows, and at a start', async () => {
  const { env, store, open } = await scene()
  const overrule = async (from: number, length: number) => {
    const entries = Array.from({ length }, (_, n) =>
      version(`${from + n}`, HOUR_MS + from + n, '1'),
    )
    await merge(store, ...entries)
    await store.write(entries.map(({ path }) => put(path, '2')))
    await passTime(env, 0)
  }
  const listed = async (of: LocalStore) => {
    const all = await of.overruled(9999)
    return [all[0]!.path, all.length]
  }
  await overrule(0, 999)
  await overrule(999, 2)
  expect(await listed(store)).toEqual(['1', 1000])
  await overrule(1001, 1)
  expect([await listed(store), await listed(await open())]).toEqual([
    ['1', 1001],
    ['2', 1000],
  ])
})

test('a version that becomes visible outlives an earlier range delete, under a new number', async () => {
  const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
  const before = await LocalStore.open(engine, env)
  await merge(before, version('a', HOUR_MS, '1'))
  await before.close()
  // The release at a start comes before the range delete is resumed.
  await engine.write([rangeDeleteOp({ pattern: '*', stamp: env.now(), seq: 1 })])
  env.advance(HOUR_MS)
  const store = await LocalStore.open(engine, env)
  expect([await dataAt(store, 'a'), store.seq]).toEqual(['1', 2])
})

test('a hidden version moves a tombstone into the history, but not a visible entry', async () => {
  const store = await openWithHistory({ '*': 9 })
  await merge(store, version('gone', 1, null), version('there', 1, '1'))
  await merge(store, version('gone', HOUR_MS, '2'), version('there', HOUR_MS, '2'))
  expect([await kept(store, 'gone'), await kept(store, 'there')]).toEqual([['null superseded'], []])
})

test('a write is timestamped later than a purged tombstone, also after an older version was hidden and shown', async () => {
  const { env, store } = await scene()
  const purged = version('a', 2 * HOUR_MS, '1').created
  await store.raiseHorizons([{ key: '*', stamp: purged }])
  await merge(store, version('a', HOUR_MS, '1'))
  await passTime(env, HOUR_MS)
  const [written] = await store.write([put('a', '2')])
  expect(written!.entry!.updated).toBe(purged + 1n)
})
