import { expect, onTestFinished, test } from 'vitest'
import { Watcher } from '../../src/sim/watcher.ts'
import { tombstone } from '../../src/core/entry.ts'
import type { StateChange } from '../../src/state/rules/filters.ts'
import { State } from '../../src/state/state.ts'
import { Digest } from '../../src/store/digest.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import type { Commit, Write } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { HurriedEnv } from '../budget/hurried.ts'
import { openVolume } from '../support/volume.ts'

const ENGINES = {
  memory: () => Promise.resolve(new MemoryEngine()),
  disk: async () => openEngine(await directory()),
}

const pathsOf = (count: number) => Array.from({ length: count }, (_, at) => `box/${at}`)
const writesOf = (paths: readonly string[], data: string | null): Write[] =>
  paths.map((path) => ({ path, decide: () => data }))

test.each(Object.entries(ENGINES))(
  'in %s, a commit that yields is all or none',
  async (_, open) => {
    const env = new HurriedEnv()
    const store = await LocalStore.open(await open(), env)
    onTestFinished(() => store.close())
    const paths = pathsOf(1000)
    await store.write(writesOf(paths, '1'))
    const digest = await store.digest('box/*')
    const commits: Commit[] = []
    store.watch((commit) => commits.push(commit))
    const shown = () => [store.readNow(paths[0]!)?.data, store.readNow(paths.at(-1)!)?.data]
    const seen = new Set<string>()
    const late: Promise<Digest>[] = []
    env.meanwhile = () => {
      const live = digest.count(0, 0, 'live')
      seen.add([...shown(), live, commits.length].join())
      // Each key is first asked for in another phase of the commit.
      if (env.pauses % 200 === 0) late.push(store.digest(['*/*', '**', 'box/**'][late.length % 3]!))
    }
    const refused: Write = { path: 'last', decide: () => expect.fail('refused') }
    await expect(store.write([...writesOf(paths, null), refused])).rejects.toThrow('refused')
    expect([...seen]).toEqual(['1,1,1000,0'])
    env.pauses = 0
    seen.clear()
    await Promise.all([store.write(writesOf(paths, null)), store.write(writesOf(['box/0'], '2'))])
    await store.digest('box/*')
    expect(['1,1,1000,0', ',,0,1', '2,,1,2']).toEqual(expect.arrayContaining([...seen]))
    expect(commits.map(({ changes }) => changes.length)).toEqual([1000, 1])
    const scanned = new Digest(env.hash)
    for (const path of paths) scanned.add((await store.newest(path))!)
    expect(late.length).toBeGreaterThan(2)
    for (const each of [digest, ...(await Promise.all(late))])
      expect(each.root()).toBe(scanned.root())
  },
)

test.each([
  ['a bulk commit', Infinity],
  ['a range delete in a batch', 500],
])(
  'after %s, lists and indexes are whole, and hooks get each change of a path in order',
  async (_kind, deletesPerStep) => {
    const env = new HurriedEnv()
    const store = await LocalStore.open(new MemoryEngine(), env, { deletesPerStep })
    const paths = pathsOf(Math.min(16_000, 2 * deletesPerStep))
    await store.write(writesOf([...paths, 'other/a'], '{"code":1}'))
    const changed: string[] = []
    const onChange = ({ path, after }: StateChange) =>
      changed.push(`${path} ${after !== undefined}`)
    const { url, state } = await runningNode({
      ...{ memory: false, store: { openVolume, open: () => Promise.resolve(store) } },
      ...{ unique: { 'box/*': ['code'] }, filters: { 'box/*': { onChange } } },
    })
    const frames = (pattern: string) => {
      const texts: string[] = []
      const frame = ({ text }: { text: string }) => texts.push(text)
      state.text.watch(pattern, { frame, bufferedBytes: 0, ended: () => undefined })
      return texts
    }
    const [list, entry, other] = [frames('box/*'), frames('box/9'), frames('other/*')]
    await expect.poll(() => list.length + entry.length + other.length).toBe(3)
    const batch = state.text.batch([
      { op: 'delete', path: 'box/*' },
      { op: 'set', path: 'box/7', data: '{"code":2}' },
    ])
    await expect.poll(() => store.readNow('box/9'), { interval: 1 }).toBeUndefined()
    const post = (code: number) =>
      fetch(`${url}/box/new`, { method: 'POST', body: `{"code":${code}}` })
    expect((await post(2)).status).toBe(409)
    await batch
    await expect.poll(() => list.length + entry.length).toBe(4)
    expect(JSON.parse(list[1]!)).toMatchObject({ snapshot: true, data: [{ path: 'box/7' }] })
    expect(entry[1]).not.toContain('box/9')
    expect((await post(1)).status).toBe(200)
    const deletes = paths.map((path) => `${path} false`)
    await expect.poll(() => changed.length).toBe(paths.length + 2)
    expect(changed.toSorted()).toEqual([...deletes, 'box/7 true', 'box/new true'].sort())
    expect(changed.filter((change) => change.startsWith('box/7 '))).toEqual([
      'box/7 false',
      'box/7 true',
    ])
    expect(other).toHaveLength(1)
  },
)

test('each of many watched globs gets its changes, also after others were dropped', async () => {
  const env = new HurriedEnv()
  const state = new State({ store: await LocalStore.open(new MemoryEngine(), env), env })
  const frames = new Map<string, number>()
  const watch = (name: string, glob = name) => {
    const frame = () => frames.set(name, (frames.get(name) ?? 0) + 1)
    return state.watch(`${glob}/*`, { frame, bufferedBytes: 0, ended: () => undefined })
  }
  const parents = pathsOf(300)
  const subscriptions = parents.map((parent) => watch(parent))
  await expect.poll(() => frames.size).toBe(300)
  for (const subscription of subscriptions.slice(0, 100)) subscription.close()
  env.advance(60_000)
  watch('again', 'box/299')
  expect(state.watched).toBe(200)
  await state.batch(parents.map((parent) => ({ op: 'set', path: `${parent}/a`, data: '1' })))
  await expect.poll(() => [...frames.values()].filter((count) => count === 2).length).toBe(201)
})

/** A store with five entries of 6 MB, of which one request may read three. */
async function heavyStore() {
  const env = new HurriedEnv()
  const engine = Object.assign(new MemoryEngine(), { maxLoadedCharacters: 15_000_000 })
  const store = await LocalStore.open(engine, env)
  const paths = pathsOf(5)
  await store.write(writesOf(paths, `"${'x'.repeat(6_000_000)}"`))
  const tombstones = paths.map((path) => tombstone(path, store.time() + 1000n, 'peer'))
  return { store, state: new State({ store, env }), paths, tombstones }
}

test('an atomic step that replaces more than fits into memory is refused whole', async () => {
  const { store, state, paths, tombstones } = await heavyStore()
  const refusal = { code: 'SKERRY_WRITE_TOO_HEAVY' }
  const deletes = paths.map((path) => ({ op: 'delete', path }) as const)
  await expect(state.batch(deletes)).rejects.toMatchObject(refusal)
  await expect(store.merge(tombstones, { peer: '' })).rejects.toMatchObject(refusal)
  const offline = (path: string, at: number) =>
    ({ kind: 'delete', path, data: '', stamp: store.time() + BigInt(100 + at) }) as const
  const delivered = await state.deliver('a'.repeat(32), [paths.map(offline), offline('other/*', 9)])
  expect(delivered).toMatchObject([refusal, 'written'])
  expect(await state.keys()).toEqual(paths)
  expect(await state.deliver('b'.repeat(32), paths.map(offline))).toEqual(
    paths.map(() => 'written'),
  )
})

test('a glob beyond the first 128 that is watched behind a queued delete keeps its entries', async () => {
  let resume!: () => void
  const paused = new Promise<void>((resolve) => (resume = resolve))
  const env = Object.assign(new VirtualEnv(), { nextSlice: () => Promise.resolve() })
  const store = await LocalStore.open(new MemoryEngine(), env, { deletesPerStep: 1 })
  const state = new State({ store, env })
  for (const parent of pathsOf(129)) state.watch(`${parent}/*`, new Watcher())
  await store.write(writesOf(['a/8', 'a/9'], '1'))
  env.nextSlice = () => paused
  await state.set('long', `"${'x'.repeat(200_000)}"`)
  await state.delete('a/*')
  for (const path of ['a/1', 'a/2']) await state.set(path, '1')
  const watcher = new Watcher()
  state.watch('a/*', watcher)
  await new Promise(setImmediate)
  resume()
  await state.set('a/3', '1')
  await expect
    .poll(() => watcher.copy)
    .toMatchObject(['a/3', 'a/2', 'a/1'].map((path) => ({ path })))
})

test('in memory, the first digest of a pattern is built in slices', async () => {
  const env = new HurriedEnv()
  const store = await LocalStore.open(new MemoryEngine(env), env)
  onTestFinished(() => store.close())
  await store.write(writesOf(pathsOf(1000), '1'))
  env.pauses = 0
  const digest = await store.digest('box/*')
  expect(digest.count(0, 0, 'live')).toBe(1000)
  expect(env.pauses).toBeGreaterThanOrEqual(5)
})
