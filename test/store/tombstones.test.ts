import { expect, test } from 'vitest'
import { timestampOf } from '../../src/core/entry.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { CollectionRule } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { merge, put, said, version } from './suite/scene.ts'

const timestampAt = (ms: number) => timestampOf(version('', ms, null))
const NOBODY: CollectionRule = { waitFor: [], expired: 0n, keys: ['**'], linked: true }

async function scene() {
  const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
  const open = () => LocalStore.open(engine, env, { nodeId: 'here' })
  return { store: await open(), open }
}

test.each([
  ['all its keys are acknowledged', { keys: ['a/*'] }, 1],
  ['one of its keys is not acknowledged', { keys: ['a/*', '**'] }, 0],
  ['it has acknowledged in another epoch', { keys: ['a/*'], epoch: 'new' }, 0],
  ['it can not store the path', { keys: ['a/*'], takes: () => false }, 0],
  ['it neither shares nor can store the path', { keys: ['b/*'], takes: () => false }, 1],
])('a tombstone is purged only if no peer needs it: %s', async (_, peer, collected) => {
  const { store } = await scene()
  await merge(store, version('a/1', 1, null))
  await store.saveAcknowledgements([said('p', 'a/*', 1)])
  const waitFor = [{ peer: 'p', epoch: 'e', ...peer }]
  expect(await store.collect({ ...NOBODY, waitFor })).toBe(collected)
})

test('a tombstone expires exactly at the timestamp of the rule', async () => {
  const { store } = await scene()
  await merge(store, version('a', 1, null))
  const rule = { ...NOBODY, waitFor: [{ peer: 'p', epoch: 'e', keys: ['**'] }] }
  expect(await store.collect({ ...rule, expired: timestampAt(1) - 1n })).toBe(0)
  expect(await store.collect({ ...rule, expired: timestampAt(1) })).toBe(1)
})

test('a tombstone is kept if a peer that needs it links during the scan', async () => {
  const { store } = await scene()
  await merge(store, version('a', 1, null))
  let isLinked = false
  const stays = () => Promise.resolve(!(isLinked = true))
  expect(await store.collect({ ...NOBODY, isOwed: () => isLinked, stays })).toBe(0)
})

test('a full batch of local tombstones that must be kept does not block the purge of later ones', async () => {
  const { store } = await scene()
  for (const data of ['1', null]) {
    await store.write(Array.from({ length: 1000 }, (_, n) => put(`own/${n}`, data)))
  }
  await merge(store, version('theirs', 1, null))
  expect(await store.collect({ ...NOBODY, isAwaited: () => true })).toBe(1)
  expect(await store.newest('theirs')).toBeUndefined()
})

test('each GC horizon has the highest timestamp and sequence number among the tombstones of its pattern', async () => {
  const { store } = await scene()
  await merge(store, version('a/1', 9, null), version('a/2', 3, null), version('b/1', 5, null))
  await store.collect({ ...NOBODY, keys: ['a/*', 'b/*', 'c/*'] })
  expect(store.horizons()).toEqual([
    { key: 'a/*', stamp: timestampAt(9), seq: 2 },
    { key: 'b/*', stamp: timestampAt(5), seq: 3 },
  ])
})

test('a stored GC horizon does not decrease when one commit raises it twice', async () => {
  const { store, open } = await scene()
  await Promise.all([9n, 5n].map((stamp) => store.raiseHorizons([{ key: '**', stamp }])))
  const horizons = [{ key: '**', stamp: 9n, seq: 1 }]
  expect([store.horizons(), (await open()).horizons()]).toEqual([horizons, horizons])
})

test('a version is withheld even if the same commit supersedes an older withheld version', async () => {
  const { store, open } = await scene()
  await store.raiseHorizons([{ key: '**', stamp: timestampAt(100) }])
  const source = { peer: 'p', doubted: new Set(['a']) }
  await store.merge([version('a', 10, '1')], source)
  await Promise.all([
    merge(store, version('a', 20, null)),
    store.merge([version('a', 30, '2')], source),
  ])
  expect(await store.withheld(9)).toEqual([{ entry: version('a', 30, '2'), peer: 'p' }])
  expect([store.withheldCount, (await open()).withheldCount]).toEqual([1, 1])
})

test('a version is not withheld if the same commit stores a newer one', async () => {
  const { store } = await scene()
  await store.raiseHorizons([{ key: '**', stamp: timestampAt(100) }])
  const doubted = store.merge([version('a', 10, '1')], { peer: 'p', doubted: new Set(['a']) })
  await Promise.all([doubted, merge(store, version('a', 20, '2'))])
  expect([await store.withheld(9), store.withheldCount]).toEqual([[], 0])
})

test('withheld versions are listed in pages by path', async () => {
  const { store } = await scene()
  await store.raiseHorizons([{ key: '**', stamp: timestampAt(100) }])
  const paths = ['a', 'aa', 'b', 'ä']
  const entries = paths.map((path) => version(path, 1, '1'))
  await store.merge(entries, { peer: 'p', doubted: new Set(paths) })
  const pages = [
    await store.withheld(1),
    await store.withheld(2, 'a'),
    await store.withheld(2, 'b'),
  ]
  expect(pages.map((page) => page.map(({ entry }) => entry.path))).toEqual([
    ['a'],
    ['aa', 'b'],
    ['ä'],
  ])
})

test('a tombstone is kept while a consumer of the feed may need it', async () => {
  const { store } = await scene()
  await merge(store, version('a', 1, null))
  expect(await store.collect({ ...NOBODY, keptAfter: store.seq - 1 })).toBe(0)
  expect(await store.collect({ ...NOBODY, keptAfter: store.seq })).toBe(1)
})
