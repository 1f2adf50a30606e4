import { expect, onTestFinished, test, vi } from 'vitest'
import type { Env } from '../../../src/core/env.ts'
import type { Entry, Filters, Store } from '../../../src/index.ts'
import type { Limit } from '../../../src/state/rules/limit.ts'
import type { HookFailure } from '../../../src/state/hooks.ts'
import { State } from '../../../src/state/state.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { ManualEnv } from '../manual-env.ts'
import { Loop, type LoopNode, loopNode, rootOf } from '../../sync/loop.ts'

interface Limited extends LoopNode {
  readonly state: State
  readonly failures: HookFailure[]
}

async function limited(loop: Loop, id: string, filters: Filters): Promise<Limited> {
  // A node alone may collect what it deleted at any time; these tests look at tombstones.
  const collectIntervalMs = 86_400_000
  const leader = id === 'a' ? {} : { leader: 'a' }
  const node = await loopNode(loop, id, { collectIntervalMs, ...leader })
  const failures: HookFailure[] = []
  const { store, env } = node
  const state = new State({
    store,
    env,
    filters,
    hookFailed: (failed) => failures.push(failed),
  })
  onTestFinished(async () => {
    state.close()
    await node.sync.stop()
    await store.close()
  })
  return { ...node, state, failures }
}

async function pathsOf({ state }: Limited, glob: string): Promise<string[]> {
  return (await state.list(glob)).map(({ path }) => path)
}

/** Writes entries, the oldest first. */
async function fill({ state }: Limited, paths: readonly string[]): Promise<void> {
  for (const path of paths) await state.set(path, '1')
}

test('O11: an entry that a limit removes is deleted on linked nodes too, and no pull brings it back', async () => {
  const loop = new Loop()
  const a = await limited(loop, 'a', { 'log/*': { limit: { count: 3 } } })
  const b = await limited(loop, 'b', {})
  await loop.settled()
  await fill(a, ['log/1', 'log/2', 'log/3', 'log/4', 'log/5'])
  const kept = ['log/5', 'log/4', 'log/3']
  await expect.poll(() => pathsOf(b, 'log/*')).toEqual(kept)
  // What comes from a peer counts like what is written here.
  await fill(b, ['log/6', 'log/7'])
  await expect.poll(() => pathsOf(b, 'log/*')).toEqual(['log/7', 'log/6', 'log/5'])
  expect(await pathsOf(a, 'log/*')).toEqual(['log/7', 'log/6', 'log/5'])
  expect(await rootOf(a)).toBe(await rootOf(b))
})

test('nodes with the same count limit have the same tombstone for a removed entry, and a newer write beats it', async () => {
  const loop = new Loop()
  const filters: Filters = { 'log/*': { limit: { count: 2 } } }
  const a = await limited(loop, 'a', filters)
  await fill(a, ['log/1', 'log/2', 'log/3'])
  await expect.poll(() => pathsOf(a, 'log/*')).toEqual(['log/3', 'log/2'])
  const tombstone = await a.store.newest('log/1')
  expect(tombstone).toMatchObject({ data: null, origin: 'a' })
  const b = await limited(loop, 'b', filters)
  await expect.poll(() => pathsOf(b, 'log/*')).toEqual(['log/3', 'log/2'])
  expect(await b.store.newest('log/1')).toEqual(tombstone)
  await b.state.set('log/1', '"new"')
  await expect.poll(() => pathsOf(a, 'log/*')).toEqual(['log/1', 'log/3'])
  await expect.poll(() => rootOf(b)).toBe(await rootOf(a))
})

test('an entry is deleted once its ttl has passed, counted from its last write', async () => {
  const a = await limited(new Loop(), 'a', { 'sessions/*': { ttlMs: 60_000 } })
  await fill(a, ['sessions/1', 'sessions/2', 'other'])
  const { created: updated } = (await a.state.get('sessions/1'))!
  const written: Entry[] = []
  a.store.watch(({ changes }) => written.push(...changes.map(({ entry }) => entry)))
  a.env.advance(40_000)
  await a.state.set('sessions/2', '2')
  a.env.advance(40_000)
  await expect.poll(() => pathsOf(a, 'sessions/*')).toEqual(['sessions/2'])
  const tombstone = written.find(({ path }) => path === 'sessions/1')
  expect(tombstone).toMatchObject({ updated, origin: 'a', data: null })
  a.env.advance(40_000)
  await expect.poll(() => a.state.keys()).toEqual(['other'])
  expect(a.failures).toEqual([])
})

test('maxAgeMs counts from creation, whatever was written since', async () => {
  const a = await limited(new Loop(), 'a', { 'log/*': { limit: { maxAgeMs: 60_000 } } })
  await fill(a, ['log/1'])
  a.env.advance(40_000)
  await fill(a, ['log/1', 'log/2'])
  a.env.advance(40_000)
  await expect.poll(() => pathsOf(a, 'log/*')).toEqual(['log/2'])
})

test.each<[Limit, string[]]>([
  [{ count: 1 }, ['log/2']],
  [{ count: 1, keep: 'newest' }, ['log/2']],
  [{ count: 1, keep: 'oldest' }, ['log/1']],
])('the limit %j keeps %j', async (limit, kept) => {
  const node = await limited(new Loop(), 'a', { 'log/*': { limit } })
  await fill(node, ['log/1', 'log/2'])
  await expect.poll(() => pathsOf(node, 'log/*')).toEqual(kept)
})

test.each<[Limit, string[]]>([
  [{ count: 2 }, ['a/3', 'a/4', 'b/2', 'b/3', 'quiet/1']],
  [{ count: 2, keep: 'oldest' }, ['a/1', 'a/2', 'b/1', 'b/2', 'quiet/1']],
  [{ countOf: () => 1, maxAgeMs: 60_000 }, ['a/4', 'b/3', 'quiet/1']],
])('the limit %j counts for each folder', async (limit, kept) => {
  const paths = ['quiet/1', 'a/1', 'b/1', 'a/2', 'b/2', 'a/3', 'b/3', 'a/4']
  const filters = { '*/*': { limit } }
  const running = await limited(new Loop(), 'a', filters)
  const earlier = await limited(new Loop(), 'a', {})
  for (const node of [running, earlier]) await fill(node, paths)
  const started = new State({ store: earlier.store, env: earlier.env, filters })
  onTestFinished(() => started.close())
  for (const state of [running.state, started]) await expect.poll(() => state.keys()).toEqual(kept)
})

test('a limit on a glob with a fixed end counts in the folder of its last *', async () => {
  const node = await limited(new Loop(), 'a', { '*/*/state': { limit: { count: 2 } } })
  await fill(node, ['quiet/1/state', 'busy/1/state', 'busy/2/state', 'busy/3/state'])
  await expect
    .poll(() => node.state.keys())
    .toEqual(['busy/2/state', 'busy/3/state', 'quiet/1/state'])
})

test('a lower count trims every folder, and an expired entry makes room only in its own', async () => {
  let count = 3
  const limit = { countOf: () => count, maxAgeMs: 60_000 }
  const node = await limited(new Loop(), 'a', { '*/*': { limit } })
  await fill(node, ['a/old'])
  node.env.advance(40_000)
  await fill(node, ['a/1', 'a/2', 'b/1', 'b/2', 'b/3'])
  count = 2
  node.env.advance(40_000)
  await expect.poll(() => node.state.keys()).toEqual(['a/1', 'a/2', 'b/2', 'b/3'])
  count = 1
  await fill(node, ['c/1'])
  await expect.poll(() => node.state.keys()).toEqual(['a/2', 'b/3', 'c/1'])
})

test('a limit keeps the oldest entries, gets its size from countOf, and applies to existing entries', async () => {
  const loop = new Loop()
  const node = await limited(loop, 'a', {})
  const paths = Array.from({ length: 1203 }, (_, n) => `seats/${String(n).padStart(4, '0')}`)
  await node.store.write(paths.map((path) => ({ path, decide: () => '1' })))
  let count = 4
  const filters: Filters = { 'seats/*': { limit: { countOf: () => count, keep: 'oldest' } } }
  const { store, env } = node
  const failures: HookFailure[] = []
  const state = new State({
    store,
    env,
    filters,
    hookFailed: (failed) => failures.push(failed),
  })
  const seats = { ...node, state }
  await expect.poll(() => pathsOf(seats, 'seats/*')).toEqual(paths.slice(0, 4).reverse())
  await fill(seats, ['seats/late'])
  await expect.poll(() => pathsOf(seats, 'seats/*')).toEqual(paths.slice(0, 4).reverse())
  count = -1
  await fill(seats, ['seats/free'])
  expect(failures).toMatchObject([{ hook: 'limit', path: 'seats/*' }])
  expect(await state.get('seats/free')).toBeDefined()
  state.close()
})

/** The store, how many entries it has shown to those who went through it, and when they began to. */
function counting(
  store: Store,
  env?: Env,
): { store: Store; shown: () => number; looks: readonly number[] } {
  let shown = 0
  const looks: number[] = []
  const visit: Store['visit'] = (pattern, visitor) => {
    looks.push(env?.monotonicMs() ?? 0)
    return store.visit(pattern, (entry) => {
      shown++
      visitor(entry)
    })
  }
  const counted = new Proxy(store, {
    get: (target, name) => {
      if (name === 'visit') return visit
      const part: unknown = Reflect.get(target, name, target)
      return typeof part === 'function' ? (part.bind(target) as unknown) : part
    },
  })
  return { store: counted, shown: () => shown, looks }
}

test.each(['newest', 'oldest'] as const)(
  'a limit finds the entries to remove without scanning again (%s)',
  async (keep) => {
    const node = await limited(new Loop(), 'a', {})
    const paths = Array.from({ length: 1000 }, (_, n) => `log/${String(n).padStart(4, '0')}`)
    await node.store.write(paths.map((path) => ({ path, decide: () => '1' })))
    const { store, shown } = counting(node.store)
    const filters: Filters = { 'log/*': { limit: { count: 1000, keep, maxAgeMs: 1_000_000 } } }
    const state = new State({ store, env: node.env, filters })
    onTestFinished(() => state.close())
    const log = { ...node, state }
    await expect.poll(shown).toBe(1000)
    // Writes of all kinds: pushes, one that was there, one that goes and comes back.
    await Promise.all(Array.from({ length: 300 }, (_, n) => state.push('log/*', `${n}`)))
    await state.set('log/0999', '"again"')
    await state.delete('log/0500')
    await state.set('log/0500', '"new"')
    await expect.poll(async () => (await node.store.list('log/*')).entries.length).toBe(1000)
    expect(shown()).toBe(1000)
    const kept = await pathsOf(log, 'log/*')
    const early = kept.filter((path) => path.length === 'log/0000'.length)
    expect(early.length).toBe(keep === 'oldest' ? 999 + Number(kept.includes('log/0500')) : 700)
  },
)

test('entries created and deleted during a limit’s first scan are counted correctly', async () => {
  const node = await limited(new Loop(), 'a', {})
  const paths = Array.from({ length: 50 }, (_, n) => `log/${n + 10}`)
  await node.store.write(paths.map((path) => ({ path, decide: () => '1' })))
  const filters: Filters = { 'log/*': { limit: { count: 50 } } }
  const state = new State({ store: node.store, env: node.env, filters })
  onTestFinished(() => state.close())
  const again = state.delete('log/30').then(() => state.set('log/30', '2'))
  const others = [state.set('log/late', '1'), state.delete('log/40'), state.push('log/*', '3')]
  await Promise.all([again, ...others])
  await expect.poll(async () => (await state.list('log/*')).length).toBe(50)
  await state.push('log/*', '4')
  await expect.poll(async () => (await state.list('log/*')).length).toBe(50)
  const kept = await pathsOf({ ...node, state }, 'log/*')
  expect(kept).toEqual(expect.arrayContaining(['log/late', 'log/30']))
  expect(kept).not.toContain('log/10')
})

test('expiry sweeps are at least cleanupIntervalMs apart, however often entries expire', async () => {
  const loop = new Loop()
  const node = await limited(loop, 'a', {})
  const { env } = node
  const { store, looks } = counting(node.store, env)
  const limit = { maxAgeMs: 1000, cleanupIntervalMs: 5000 }
  const state = new State({ store, env, filters: { 'log/*': { limit } } })
  onTestFinished(() => state.close())
  for (let n = 0; n < 120; n++) {
    if (n < 90) await state.push('log/*', `${n}`)
    env.advance(200)
    await loop.settled()
  }
  const pauses = looks.slice(1).map((at, n) => at - looks[n]!)
  expect(pauses.length).toBeGreaterThanOrEqual(3)
  expect(Math.min(...pauses)).toBeGreaterThanOrEqual(5000)
  expect(await node.store.list('log/*')).toMatchObject({ entries: [] })
})

test.each([2000, 5000])(
  'one scan finds 3,000 expired entries, and writes from log/%i on stay until they expire',
  async (first) => {
    const env = new ManualEnv()
    const store = await LocalStore.open(new MemoryEngine(), env)
    const writeAll = (from: number, length: number) =>
      store.write(
        Array.from({ length }, (_, n) => ({
          path: `log/${from + n}`,
          decide: () => `${env.now()}`,
        })),
      )
    await writeAll(1000, 3000)
    env.advance(2000)
    const visit = vi.spyOn(store, 'visit')
    const state = new State({ store, env, filters: { 'log/*': { ttlMs: 1000 } } })
    onTestFinished(() => state.close())
    // If these overwrite expired entries, whole steps find nothing to evict.
    await writeAll(first, 1200)
    const size = async () => {
      let count = 0
      for await (const entries of store.pages.stream('log/*')) count += entries.length
      return count
    }
    await expect.poll(size).toBe(1200)
    expect(visit).toHaveBeenCalledOnce()
    await expect.poll(() => (env.advance(20_000), size())).toBe(0)
  },
)

test('the most specific limit applies, and its entries do not count towards a broader limit', async () => {
  const a = await limited(new Loop(), 'a', {
    '**': { limit: { count: 2 } },
    'log/*': { limit: { count: 1 } },
  })
  await fill(a, ['x', 'log/1', 'y', 'log/2', 'z'])
  await expect.poll(() => a.state.keys()).toEqual(['log/2', 'y', 'z'])
})

test('an empty or invalid limit is refused', async () => {
  const invalid = { code: 'SKERRY_OPTION_INVALID' }
  const { store, env } = await limited(new Loop(), 'a', {})
  const make = (filter: unknown) => () =>
    new State({ store, env, filters: { 'a/*': filter } as Filters })
  for (const limit of [{}, 7, { count: 0 }, { count: 1.5 }, { maxAgeMs: '1' }, { countOf: 1 }]) {
    expect(make({ limit })).toThrow(expect.objectContaining(invalid))
  }
  expect(make({ limit: { count: 1, keep: 'up' } })).toThrow(expect.objectContaining(invalid))
  expect(make({ ttlMs: 0 })).toThrow(expect.objectContaining(invalid))
  const unknown = { code: 'SKERRY_OPTION_UNKNOWN' }
  expect(make({ limit: { most: 1 } })).toThrow(expect.objectContaining(unknown))
})
