import { expect, test, vi } from 'vitest'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing.ts'
import { dataAt, merge, put, version } from '../../tools/testing/store/scene.ts'
import { passTime } from '../rules/time.ts'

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
