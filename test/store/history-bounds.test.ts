import { expect, onTestFinished, test, vi } from 'vitest'
import { timestampOf } from '../../src/core/entry.ts'
import { MAX_GONE_PATHS } from '../../src/store/history/policy.ts'
import { goneKey } from '../../src/store/history/record.ts'
import { type Seen, wasSeen, withSeen } from '../../src/store/history/seen-writes.ts'
import { allOf } from '../../src/store/engine.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { type CollectionRule, MAX_PAGE_CHARACTERS } from '../../src/store/store.ts'
import { merge, set, version } from './suite/scene.ts'
import { directory } from '../server/directory.ts'
import { kept, leftOver, open } from './version-history.ts'

const NOBODY: CollectionRule = { waitFor: [], expired: 0n, keys: [], linked: false }
const timestampAt = (ms: number) => timestampOf(version('', ms, null))

test('the writes seen at a path are the last of 16 nodes, and 16 without an origin', () => {
  const named = Array.from({ length: 17 }, (_, n) => version('a', 5, '1', `n${n}`))
  const nameless = Array.from({ length: 17 }, (_, n) => version('a', n, '1', ''))
  const writes = [...named, ...nameless]
  const seen = [...writes, nameless[16]!, version('a', 6, '1', 'n9')].reduce<readonly Seen[]>(
    withSeen,
    [],
  )
  expect(writes.filter((entry) => !wasSeen(seen, entry))).toEqual([named[0], nameless[0]])
  expect([4, 6, 7].map((ms) => wasSeen(seen, version('a', ms, '1', 'n9')))).toEqual([
    true,
    true,
    false,
  ])
})

test('a page of history ends once it has 256 KiB', async () => {
  const store = await open({ a: 9 })
  for (const n of [1, 2, 3, 4]) await set(store, 'a', `${n}`.repeat(MAX_PAGE_CHARACTERS / 2))
  expect(await store.history('a', { limit: 9 })).toMatchObject({
    versions: [{ place: 2 }, { place: 1 }],
    next: 1,
  })
})

test('a version that the disk has lost is left out of the history', async () => {
  const engine = new MemoryEngine()
  const store = await open({ a: 3 }, { engine })
  for (const data of ['1', '2', '3', '4']) await set(store, 'a', data)
  await engine.write([{ key: engine.items('v', 'w')[0]![0] }])
  expect(await kept(store, 'a')).toEqual(['3 superseded', '2 superseded'])
  await set(store, 'a', '5')
  expect(await kept(store, 'a')).toHaveLength(3)
})

test('clearing the history of a glob spares other paths with its prefix', async () => {
  const store = await open({ '**': 1 })
  for (const path of ['a/1', 'a/1', 'a/1/x', 'a/1/x']) await set(store, path, '1')
  expect([await store.clearHistory('a/*'), await kept(store, 'a/1')]).toEqual([1, []])
  expect(await kept(store, 'a/1/x')).toEqual(['1 superseded'])
})

test('a deleted path is listed once, by its latest delete, unless it is written again', async () => {
  const engine = new MemoryEngine()
  const store = await open({ a: 9 }, { engine })
  const deletions = () => allOf(store.deletions())
  for (const ms of [10, 30]) {
    await merge(store, version('a', ms, '1'), version('none', ms, null))
    expect((await deletions()).map(({ path }) => path)).toEqual(['none'])
    const tombstone = version('a', ms + 10, null)
    await merge(store, tombstone)
    const deletion = { path: 'a', stamp: timestampOf(tombstone) }
    expect((await deletions()).slice(1)).toEqual([{ ...deletion, tombstone }])
    await store.collect(NOBODY)
    expect(await deletions()).toEqual([deletion])
  }
  await store.clearHistory('a')
  expect(await leftOver(engine)).toEqual([])
})

test('a long entry whose path was once deleted is not read for the list of deletions', async () => {
  const engine = await openEngine(await directory())
  const store = await open({ a: 9 }, { engine })
  onTestFinished(() => store.close())
  await merge(store, version('a', 1, '1'), version('a', 2, null))
  await store.collect(NOBODY)
  expect(await allOf(store.deletions())).toHaveLength(1)
  await set(store, 'a', `"${'x'.repeat(1_000_000)}"`)
  const stored = vi.spyOn(engine, 'held')
  expect([await allOf(store.deletions()), stored.mock.calls]).toEqual([[], []])
})

test('the history of a deleted path ends exactly at the expiry, unless the path has returned', async () => {
  const store = await open({ '*': 9 })
  const paths = Array.from({ length: 102 }, (_, n) => `${n}`)
  await merge(store, ...paths.flatMap((path) => [version(path, 1, '1'), version(path, 2, null)]))
  await store.collect({ ...NOBODY, expired: timestampAt(2) - 1n })
  await merge(store, version('0', 3, '2'))
  expect(await allOf(store.deletions())).toHaveLength(101)
  await store.collect({ ...NOBODY, expired: timestampAt(2) })
  expect([await allOf(store.deletions()), await kept(store, '99')]).toEqual([[], []])
  expect(await kept(store, '0')).toEqual(['null superseded', '1 superseded'])
})

test('beyond 100,000 deleted paths, the oldest lose their history', async () => {
  const engine = new MemoryEngine()
  const store = await open({ '*': 9 }, { engine })
  await merge(store, ...[1, 2].flatMap((n) => [version(`${n}`, 0, '1'), version(`${n}`, n, null)]))
  const [timestamp, value] = [timestampAt(3), new Uint8Array(0)]
  const others = Array.from({ length: MAX_GONE_PATHS - 1 }, (_, n) => goneKey(timestamp, `x${n}`))
  await engine.write(others.map((key) => ({ key, value })))
  await store.collect(NOBODY)
  expect([await kept(store, '1'), await kept(store, '2')]).toMatchObject([[], { length: 2 }])
})
