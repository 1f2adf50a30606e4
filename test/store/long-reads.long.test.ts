import { expect, onTestFinished, test, vi } from 'vitest'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { allOf } from '../../src/store/engine.ts'
import { LocalStore } from '../../src/store/local.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { put } from './suite/scene.ts'
import { directory } from '../server/directory.ts'

const LONG = `"€${'x'.repeat(2_000_000)}"`

/** Opens a store with a long entry that is not in memory. */
async function scene() {
  const engine = await openEngine(await directory())
  const store = await LocalStore.open(engine, machineEnv)
  onTestFinished(() => store.close())
  await store.write([put('long', LONG)])
  store.pages.clearCache()
  return { engine, store }
}

test.for<[string, (store: LocalStore) => Promise<{ data: string | null } | undefined>]>([
  ['a read', (store) => store.read('long')],
  ['the newest version', (store) => store.newest('long')],
  ['the version with its place', async (store) => (await store.placed('long'))?.entry],
  ['a list or watch of its path', async (store) => (await store.list('long')).entries[0]],
  ['a history', async (store) => (await store.history('long', { limit: 1 })).current],
  [
    'a write that replaces it',
    async (store) => {
      let seen: { data: string | null } | undefined
      await store.write([{ path: 'long', decide: (stored) => void (seen = stored) }])
      return seen
    },
  ],
])('a long entry is read from the disk once for %s', async ([, read]) => {
  const { engine, store } = await scene()
  const reads = vi.spyOn(engine, 'held')
  const entries = await Promise.all([read(store), read(store)])
  expect(entries.map((entry) => entry?.data === LONG)).toEqual([true, true])
  expect(reads).toHaveBeenCalledOnce()
})

test('a scan of small rows pauses once they have taken a time slice', async () => {
  const { engine, store } = await scene()
  const paths = Array.from({ length: 100 }, (_, at) => `small/${100 + at}`)
  await store.write(paths.map((path) => put(path, '1')))
  await turnEnd()
  let nowMs = performance.now()
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => ++nowMs)
  const cursor = engine.walk({ by: 'path', pattern: 'small/*' })
  clock.mockRestore()
  const reading = allOf(cursor)
  // Race against a tick, since it comes after all microtasks and before any time slice.
  const tick = new Promise((resolve) => process.nextTick(resolve, 'paused'))
  expect(await Promise.race([reading, tick])).toBe('paused')
  await store.write([put(paths.at(-1)!, null)])
  expect((await reading).map(({ entry }) => entry.data && entry.path)).toEqual(paths)
})
