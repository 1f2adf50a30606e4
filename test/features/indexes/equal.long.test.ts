import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Answers } from '../../../src/client/offline/replica/answers.ts'
import { Overlay } from '../../../src/client/offline/replica/overlay.ts'
import { Selector } from '../../../src/client/offline/replica/selector.ts'
import { EntryTable } from '../../../src/client/offline/replica/table.ts'
import { targetOf } from '../../../src/core/query/target.ts'
import { Watcher } from '../../../src/sim/watcher.ts'
import { type Entry, entryJson } from '../../../src/core/entry.ts'
import { TimeSlice } from '../../../src/core/time-slice.ts'
import type { Range } from '../../../src/state/reads/range.ts'
import { Indexes } from '../../../src/features/indexes/indexes.ts'
import { State } from '../../../src/state/state.ts'
import type { Store } from '../../../src/store/store.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { diskPlace, memoryPlace } from '../../store/places.ts'
import { answer, anyData, anyRange, anyTerms, groupsOf, isMisfit } from '../../core/query/oracle.ts'
import { runCount } from '../../support/tiers.ts'

const RUNS = runCount(4, { soak: 20 })
const GLOB = 'x/*/*'

/** Ends a turn after a few steps, so that writes come in the middle of all long work. */
class BusyEnv extends VirtualEnv {
  #ms = 0

  override monotonicMs(): number {
    return (this.#ms += 0.2)
  }

  override setTimer(delayMs: number, callback: () => void): () => void {
    if (delayMs > 0) return super.setTimer(delayMs, callback)
    const timer = setImmediate(callback)
    return () => clearImmediate(timer)
  }
}

const env = new BusyEnv()

const anyWrites = (minLength: number) =>
  fc
    .array(fc.tuple(fc.nat(150), fc.option(anyData, { freq: 4 })), {
      minLength,
      maxLength: 2 * minLength,
    })
    .map((all) => all.map(([n, data]) => ({ path: `x/${(n % 3) % 2}/${n}`, decide: () => data })))

const anyScene = fc.noBias(
  fc.record({
    glob: fc.constantFrom(GLOB, 'x/1/*'),
    first: anyWrites(150),
    later: fc.array(fc.oneof(anyWrites(1), anyWrites(30)), { minLength: 3, maxLength: 5 }),
    emptied: fc.constantFrom(undefined, 'x/0/*'),
    ranges: fc.array(anyRange, { minLength: 6, maxLength: 6 }),
  }),
)
type Scene = typeof anyScene extends fc.Arbitrary<infer T> ? T : never

const lines = (entries: readonly Entry[]) => entries.map(entryJson)

async function checkLists(state: State, glob: string, range: Range, all: Entry[]) {
  expect(lines(await state.list(glob, range))).toEqual(lines(answer(all, range)))
  const whole = answer(all, { ...range, limit: undefined })
  const paged: Entry[] = []
  for (let hasMore = true; hasMore && paged.length <= whole.length;) {
    const page = await state.page(glob, { ...range, limit: 13, after: paged.at(-1) })
    paged.push(...page.entries)
    hasMore = page.hasMore
  }
  expect(lines(paged)).toEqual(lines(whole))
  for (const groupBy of ['a', 'a:keys']) {
    const { count, groups } = await state.count(glob, { where: range.where, groupBy })
    const values = new Set(whole.flatMap((entry) => groupsOf(entry, groupBy)))
    expect([count, groups!.length]).toEqual([whole.length, values.size])
  }
}

async function play(store: Store, { glob, first, later, emptied, ranges }: Scene) {
  await store.write(first)
  const watch = vi.spyOn(store, 'watch')
  const indexes = new Indexes({
    store,
    env,
    index: { [GLOB]: ['a', 'c.d', 'a:keys', 'b:keys', ...(emptied ? ['$updated'] : [])] },
  })
  // The next scene has the same store, and indexes of its own.
  const unfollow = watch.mock.results[0]!.value as () => void
  watch.mockRestore()
  const states = [new State({ store, env }), new State({ store, env, indexes })]
  try {
    // Indexes are built, views filled and lists read while the writes go on.
    const asked = states.flatMap((state) =>
      ranges.map((range) => {
        const watcher = new Watcher()
        state.watch(glob, watcher, undefined, range)
        return {
          state,
          range,
          watcher,
          meanwhile: state.list(glob, { ...range, limit: undefined }),
        }
      }),
    )
    for (const writes of later) {
      await new TimeSlice(env).next()
      await store.write(writes)
    }
    await Promise.all(asked.map(({ meanwhile }) => meanwhile))
    if (emptied !== undefined) await states[0]!.delete(emptied)
    // A ready index trusts the replaced versions that commits name.
    await states[1]!.count(GLOB)
    for (const writes of later.toReversed()) await store.write(writes)
    const { entries } = await store.list(glob)
    const written = new Set(later.flat().map(({ path }) => path))
    const steady = new Set(entries.map(({ path }) => path).filter((path) => !written.has(path)))
    const steadyOf = (list: Entry[]) => lines(list.filter(({ path }) => steady.has(path)))
    for (const { state, range, watcher, meanwhile } of asked.reverse()) {
      await checkLists(state, glob, range, entries)
      const unlimited = { ...range, limit: undefined }
      expect(lines(await meanwhile)).toEqual(lines(answer(await meanwhile, unlimited)))
      expect(steadyOf(await meanwhile)).toEqual(steadyOf(answer(entries, unlimited)))
      // Patches don't tell 0 from -0.
      const json = JSON.stringify(JSON.parse(`[${lines(answer(entries, range)).join()}]`))
      await expect
        .poll(() => JSON.parse(JSON.stringify(watcher.copy)) as unknown)
        .toEqual(JSON.parse(json))
    }
    const { entries: all } = await store.list(GLOB)
    expect(await states[1]!.count(GLOB)).toEqual({ count: all.length, source: 'index' })
    expect(indexes.status()).toMatchObject([{ entries: all.length }])
    const sources = states.map(
      async (state) => (await state.list(glob, { where: { a: 1 } })).source,
    )
    expect(await Promise.all(sources)).toEqual(['scan', 'index'])
    for (const { state, range } of [asked[0]!, asked.at(-1)!]) {
      const where = { b: { exists: true }, ...range.where }
      const { entries: before } = await store.list('x/1/*')
      const isRefused = answer(before, { where }).some((entry) => isMisfit(entry, where))
      const taken = isRefused ? [] : answer(before, { where })
      expect(
        await state.delete('x/1/*', { where }).catch(({ code }: { code: string }) => code),
      ).toBe(isRefused ? 'SKERRY_CONDITION_MISFIT' : taken.length)
      expect(lines((await store.list('x/1/*')).entries).sort()).toEqual(
        lines(before.filter((entry) => !taken.includes(entry))).sort(),
      )
    }
  } finally {
    for (const each of ['x/0/*', 'x/1/*']) await states[0]!.delete(each)
    for (const state of states) state.close()
    unfollow()
  }
}

test.for(['memory', 'SQLite'])(
  'index, scan, watch and a plain filter agree on %s',
  { timeout: 60_000 * RUNS },
  async (kind) => {
    const place = await (kind === 'SQLite' ? diskPlace() : memoryPlace())
    const options = { nodeId: 'a', deletesPerStep: 10 }
    const store = await place.open(env, options)
    onTestFinished(async () => {
      await store.close()
      await place.remove()
    })
    await fc.assert(
      fc.property(anyScene, (scene) => play(store, scene)),
      { numRuns: RUNS, endOnFailure: true },
    )
  },
)

test(
  'scan, index and device give the pages of a plain sort, also where many entries tie',
  async () => {
    const scene = fc.record({
      // Few distinct values make large groups, which an index walks in another way than small ones.
      common: fc.array(anyData, { minLength: 1, maxLength: 8 }),
      rare: fc.array(anyData, { minLength: 150, maxLength: 150 }),
      ranges: fc.array(anyRange, { minLength: 4, maxLength: 4 }),
      orders: fc.array(anyTerms(['a', 'b', 'c.d']), { minLength: 2, maxLength: 2 }),
    })
    const property = fc.property(fc.noBias(scene), async ({ common, rare, ranges, orders }) => {
      const store = await (await memoryPlace()).open(env, { nodeId: 'a' })
      await store.write(
        Array.from({ length: 300 }, (_, n) => ({
          path: `x/0/${n}`,
          decide: () => rare[n] ?? common[n % common.length]!,
        })),
      )
      const { entries } = await store.list(GLOB)
      const indexes = new Indexes({
        store,
        env,
        index: { [GLOB]: ['a', 'b', 'a:keys', 'c.d:keys'] },
      })
      const states = [new State({ store, env }), new State({ store, env, indexes })]
      const table = new EntryTable(() => 0)
      for (const entry of entries) table.set(entry.path, { ...entry, node: 'a', atMs: 0 })
      const device = new Answers(table, new Overlay(table))
      const paths = (list: readonly { path: string }[]) => list.map(({ path }) => path)
      for (const range of [...ranges, ...orders.map((orderBy): Range => ({ orderBy }))]) {
        const whole = answer(entries, { ...range, limit: undefined })
        for (let from = 0; from <= whole.length; from += 11) {
          const options = { ...range, limit: from % 2 === 0 ? 11 : 2, after: whole[from - 1] }
          const page = paths(whole.slice(from, from + options.limit))
          for (const state of states) expect(paths(await state.list(GLOB, options))).toEqual(page)
          const after = options.after && {
            ...options.after,
            data: JSON.parse(options.after.data!) as unknown,
          }
          const selector = new Selector(targetOf(GLOB, { ...options, after }), table)
          expect(paths(device.find(selector).versions)).toEqual(page)
        }
      }
      for (const state of states) state.close()
      await store.close()
    })
    await fc.assert(property, { numRuns: RUNS, endOnFailure: true })
  },
  60_000 * RUNS,
)
