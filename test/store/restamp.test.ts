import { expect, test, vi } from 'vitest'
import { timestampOf } from '../../src/core/entry.ts'
import { NS_PER_MS } from '../../src/core/env.ts'
import { CommitQueue } from '../../src/store/commit/queue.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { merge, set, version } from './suite/scene.ts'

const HOUR_MS = 3_600_000
const HOUR_NS = BigInt(HOUR_MS) * NS_PER_MS

/** Opens a store on a machine that reports no uptime. Its clock samples are then invalid after a restart. */
async function scene() {
  const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
  const open = () => LocalStore.open(engine, env, { nodeId: 'here' })
  return { env, open, start: env.now(), store: await open() }
}

const timestampIn = async (store: LocalStore, path: string) =>
  timestampOf((await store.newest(path))!)

test.each([
  ['less the error of a clock that is still fast', 0, -HOUR_NS, 0],
  ['of now if the clock was right again at the start', -HOUR_MS, 0n, 5000],
  ['of now if the error of the clock explains only a part', -HOUR_MS / 2, -HOUR_NS / 2n, 5000],
])('a write from before a restart gets the timestamp %s', async (_, stepMs, correction, ms) => {
  const { env, open, start, store: before } = await scene()
  env.stepClock(HOUR_MS)
  await set(before, 'a', '1')
  env.advance(5000)
  env.stepClock(stepMs)
  const store = await open()
  store.correctClock(correction)
  expect([await store.restamp(), await timestampIn(store, 'a')]).toEqual([
    1,
    start + BigInt(ms) * NS_PER_MS,
  ])
})

test('a write keeps its real time if the clock is corrected in several steps', async () => {
  const { env, start, store } = await scene()
  env.stepClock(6 * HOUR_MS)
  await set(store, 'a', '1')
  for (const hours of [3n, 5n, 6n]) {
    env.advance(5000)
    store.correctClock(-hours * HOUR_NS)
    await store.restamp()
  }
  expect(await timestampIn(store, 'a')).toBe(start)
})

test('writes of a slow clock get their real times, once, and later writes stay as they are', async () => {
  const { env, start, store } = await scene()
  env.stepClock(-HOUR_MS)
  await set(store, 'slow', '1')
  await set(store, 'mended', '1')
  env.advance(5000)
  env.stepClock(HOUR_MS)
  const { entry } = await set(store, 'mended', '2')
  const { epoch } = store
  expect([await store.restamp(), await timestampIn(store, 'slow')]).toEqual([1, start])
  expect([await store.newest('mended'), store.formerly]).toEqual([entry, [epoch]])
  expect([await store.restamp(), store.formerly]).toEqual([0, [epoch]])
})

test('a wrong clock starts no epoch if peers have acknowledged all its writes, but is put back', async () => {
  const { env, start, store } = await scene()
  await merge(store, version('theirs', 30_000, '1'))
  env.stepClock(HOUR_MS)
  await set(store, 'a', '1')
  store.hear({ peer: 'p', key: '**', after: 0, upTo: 2 })
  env.stepClock(-HOUR_MS)
  expect([await store.restamp(), store.formerly]).toEqual([0, []])
  expect((await set(store, 'b', '1')).entry!.created).toBe(start + 30_000n * NS_PER_MS + 1n)
})

test('a write that overruled a hidden version keeps its high timestamp', async () => {
  const { env, store } = await scene()
  await merge(store, version('a', 2 * HOUR_MS, '1'))
  env.stepClock(HOUR_MS)
  const { entry } = await set(store, 'a', '2')
  env.stepClock(-HOUR_MS)
  expect([await store.restamp(), await store.newest('a')]).toEqual([0, entry])
})

test('a corrected version keeps its author, and is never created after it was updated', async () => {
  const { env, start, store } = await scene()
  await set(store, 'old', '1')
  env.advance(5000)
  env.stepClock(HOUR_MS)
  const by = { name: 'ada', authenticated: true, may: () => true }
  await store.write(['old', 'new', 'new'].map((path) => ({ path, by, decide: () => '2' })))
  env.stepClock(-HOUR_MS)
  await store.restamp()
  const now = env.now()
  expect([await store.read('old'), await store.read('new')]).toMatchObject([
    { created: start, updated: now, by: 'ada' },
    { created: now + 2n, updated: now + 2n, by: 'ada' },
  ])
})

test('a write that shares the commit of the correction is corrected too', async () => {
  const { env, store } = await scene()
  env.stepClock(HOUR_MS)
  await set(store, 'a', '1')
  env.stepClock(-HOUR_MS)
  const submit = vi.spyOn(CommitQueue.prototype, 'submit')
  submit.mockImplementationOnce(function (this: CommitQueue, run) {
    submit.mockRestore()
    void set(store, 'b', '1')
    return this.submit(run)
  })
  expect([await store.restamp(), await timestampIn(store, 'b')]).toEqual([2, env.now() + 1n])
})

test('locally written fields keep their timestamps once they have come back from a peer', async () => {
  const [{ env, store }, other] = [await scene(), await scene()]
  await set(other.store, 'a', '{}')
  other.env.stepClock(HOUR_MS)
  const edit = () => new Map([['x', undefined]])
  const [written] = await other.store.write([{ path: 'a', edit, decide: () => '{"x":1}' }])
  await merge(store, written!.entry!)
  env.stepClock(HOUR_MS)
  await set(store, 'b', '1')
  env.stepClock(-HOUR_MS)
  expect([await store.restamp(), await store.newest('a')]).toEqual([1, written!.entry])
})
