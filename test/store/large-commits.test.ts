import { expect, test, vi } from 'vitest'
import { Digest } from '../../src/store/digest.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { type Commit, MAX_PAGE_CHARACTERS } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { merge, put, set, version } from './suite/scene.ts'
import { GatedEngine } from './gate.ts'

const MEBI = 1024 * 1024
const text = (length: number) => `"${'x'.repeat(length)}"`
const times = <T>(length: number, make: (n: number) => T) =>
  Array.from({ length }, (_, n) => make(n))

async function scene() {
  const [env, memory] = [new VirtualEnv(), new MemoryEngine()]
  const engine = new GatedEngine(memory)
  const store = await LocalStore.open(engine, env, { nodeId: 'here' })
  const commits: Commit[] = []
  store.watch((commit) => commits.push(commit))
  return { env, memory, engine, store, commits }
}

test('more than 15,000 changes are announced by a summary, and follow in batches', async () => {
  const { store, commits } = await scene()
  await set(store, 'gone', '1')
  await store.read('gone')
  const newcomer = vi.fn()
  const stop = store.watch(() => {
    stop()
    store.watch(newcomer)
  })
  const writes = [
    ...times(14_933, (n) => put(`many/${n}/x`, '1')),
    ...times(67, (n) => put(`p${n}/x`, '1')),
    put('gone', null),
  ]
  await store.write(writes)
  const [summary, ...batches] = commits.slice(1)
  expect(summary).toMatchObject({ changes: [], seq: 15_002, bulk: { written: { length: 15_000 } } })
  expect(summary!.bulk!.patterns).toEqual([
    'many/*/x',
    ...times(63, (n) => `p${n}/x`),
    '*/x',
    'gone',
  ])
  expect(batches.map(({ changes, seq, late }) => [changes.length, seq, late])).toEqual([
    ...times(15, () => [1000, 15_002, true]),
    [1, 15_002, true],
  ])
  expect([await store.read('gone'), newcomer.mock.calls]).toEqual([undefined, []])
  const { changes } = await store.changesAfter(15_000, 9)
  expect(changes.map(({ seq }) => seq)).toEqual([15_001, 15_002])
})

test('a commit that replaces more than 32 MiB is announced by a summary too', async () => {
  const { store, commits } = await scene()
  await store.write(times(3, (n) => put(`a/${n}`, text(11 * MEBI))))
  await store.write(times(3, (n) => put(`a/${n}`, null)))
  expect(commits.map(({ bulk }) => bulk)).toEqual([
    undefined,
    { patterns: ['a/*'], written: [] },
    undefined,
  ])
})

test('digests change only when a large commit is durable, also one that is asked for meanwhile', async () => {
  const { env, memory, engine, store } = await scene()
  await store.write([put('a/kept', '1'), put('a/gone', '1')])
  const early = await store.digest('a/*')
  const before = early.root()
  const arrived = engine.hold()
  const written = store.write([put('a/gone', null), put('a/new', text(MEBI)), put('b', '1')])
  await arrived
  const late = store.digest('*/*')
  expect(early.root()).toBe(before)
  engine.letGo()
  await written
  const expected = new Digest(env.hash)
  for (const { entry } of memory.all) if (entry.path !== 'b') expected.add(entry)
  const roots = (digest: Digest) => [digest.root(), digest.root('live')]
  expect([await store.digest('a/*'), await late].map(roots)).toEqual([
    roots(expected),
    roots(expected),
  ])
})

test("a peer's losing version does not cause the winning version to be hashed again", async () => {
  const { store } = await scene()
  await set(store, 'a', text(MEBI / 2))
  const digest = await store.digest('*')
  const add = vi.spyOn(digest, 'add')
  await merge(store, version('a', -1000, '1'))
  expect([add.mock.calls.length, digest.count(0, 0)]).toEqual([0, 1])
})

test('a digest that begins during a large commit is right though that commit fails', async () => {
  const { engine, store } = await scene()
  await set(store, 'a', '1')
  const arrived = engine.hold()
  const written = set(store, 'b', text(MEBI))
  await arrived
  const digest = store.digest('*')
  engine.fail(new Error('EIO'))
  engine.letGo()
  await expect(written).rejects.toThrow('EIO')
  expect((await digest).count(0, 0)).toBe(1)
})

test.each([
  ['of a peer is split, with its checkpoint in the last commit', 'p', [2, 3]],
  ['of an import is one commit', '', [5]],
])('a merge that replaces much data and is %s', async (_, peer, sizes) => {
  const { store } = await scene()
  await store.write([put('a', text(9 * MEBI)), put('b', text(9 * MEBI)), put('own', '1')])
  const position = { epoch: 'e', run: 'r', seq: 1 }
  const commits: unknown[] = []
  store.watch(({ changes }) => commits.push([changes.length, store.checkpoint('p', '**')]))
  const entries = [
    ...['a', 'b', 'c', 'd'].map((path) => version(path, 1, null)),
    ...[version('own', -1, '2'), version('later', 3_600_000, '1')],
  ]
  const checkpoints = [{ peer: 'p', key: '**', position, ownEpoch: store.epoch }]
  const merged = await store.merge(entries, { peer, checkpoints })
  expect(commits).toEqual(sizes.map((size) => [size, size === 2 ? undefined : position]))
  expect(merged).toMatchObject({ changed: 5, aside: ['later'], beaten: [{ entry: entries[4] }] })
  expect(merged.contests.map(({ loser }) => loser.path)).toEqual(['a', 'b', 'own'])
})

test('each kind of page ends once it has 256 KiB, and the next continues after it', async () => {
  const { env, memory, store: writer } = await scene()
  await merge(writer, ...times(3, (n) => version(`a/${n}`, n, text(MAX_PAGE_CHARACTERS / 2))))
  // A reopened store reads its feed from the engine.
  const store = await LocalStore.open(memory, env)
  const feed = await store.changesAfter(0, 9)
  const ordered = await store.pages.after('a/*', '')
  const hashed = await store.hashed('a/*', '0', 'g', 9)
  expect([feed.changes, ordered.placed, hashed.entries].map(({ length }) => length)).toEqual([
    2, 2, 2,
  ])
  expect([
    await store.changesAfter(feed.upTo, 9),
    await store.pages.after('a/*', ordered.mark),
    await store.hashed('a/*', hashed.upTo, 'g', 9),
  ]).toMatchObject([
    { changes: [{ seq: 3 }], upTo: 3 },
    { placed: [{ seq: 3 }], mark: '' },
    { entries: { length: 1 }, upTo: 'g' },
  ])
})

test('a page in storage order reads 1,000 records at most, even if none matches', async () => {
  const { store } = await scene()
  await store.write([...times(1000, (n) => put(`a/${n}/other`, '1')), put('a/z/x', '1')])
  const first = await store.pages.after('a/*/x', '')
  expect(first).toEqual({ placed: [], mark: 'a/999/other' })
  expect(await store.pages.after('a/*/x', first.mark)).toMatchObject({ placed: [{ seq: 1001 }] })
})

test('a bulk load is not cached, but cached entries that it overwrites stay current', async () => {
  const { engine, store } = await scene()
  await store.write([put('old', '1'), put('small', '1')])
  await store.write([...times(511, (n) => put(`a/${n}`, '1')), put('old', '2')])
  const stored = vi.spyOn(engine, 'held')
  for (const path of ['small', 'a/0', 'a/0']) await store.read(path)
  expect([(await store.read('old'))?.data, stored.mock.calls]).toEqual(['2', [['a/0']]])
})

test('on a small heap, the cache takes an eighth of what a commit may load', async () => {
  const engine = Object.assign(new MemoryEngine(), { maxLoadedCharacters: 32_000 })
  const store = await LocalStore.open(engine, new VirtualEnv())
  await store.write([put('cached', text(1700)), put('uncached', text(1900))])
  const stored = vi.spyOn(engine, 'held')
  await Promise.all([store.read('cached'), store.read('uncached')])
  expect(new Set(stored.mock.calls.flat())).toEqual(new Set(['uncached']))
})
