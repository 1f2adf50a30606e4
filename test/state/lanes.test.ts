import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Watcher } from '../../src/sim/watcher.ts'
import type { Range } from '../../src/state/reads/range.ts'
import { HurriedEnv } from '../budget/hurried.ts'
import { runCount } from '../support/tiers.ts'
import { pathsOf, scene } from './scene.ts'

const range = (length: number) => Array.from({ length }, (_, n) => n)
const shown = ({ copy }: Watcher) => pathsOf(copy as { path: string }[])
const above = (n: number): Range => ({ where: { n: { gt: -1 - n } } })

/** A state whose live queries pause after each step, so that the number of pauses measures their work. */
async function hurried() {
  const env = new HurriedEnv()
  const made = await scene({ env })
  const watch = (caller: string, pattern: string, query?: Range) => {
    const watcher = Object.assign(new Watcher(), { caller })
    return Object.assign(watcher, { own: made.state.watch(pattern, watcher, undefined, query) })
  }
  const write = (paths: readonly string[], data = '{"n":1}') =>
    made.store.write(paths.map((path) => ({ path, decide: () => data })))
  const loadAll = (watchers: readonly Watcher[]) =>
    Promise.all(watchers.map((one) => one.frames(1)))
  return { ...made, watch, write, loadAll }
}

test.each([
  ['on another glob', 'b/*', above(0)],
  ['on the same glob', 'a/*', { where: { n: 2 } }],
  ['that she has opened first', 'a/*', above(49)],
])("one caller's many queries do not hold up another's %s", async (_, glob, query) => {
  const { watch, write, loadAll } = await hurried()
  const hers = range(50).map((n) => watch('eve', 'a/*', above(n)))
  await loadAll(hers)
  const his = watch('bob', glob, query)
  await his.frames(1)
  await write(range(20).map((n) => `a/${n}`))
  await write([glob.replace('*', 'his')], '{"n":2}')
  await his.own.lag()
  expect(shown(his)).toContain(glob.replace('*', 'his'))
  expect(shown(hers[0]!)).toEqual([])
  await hers[0]!.own.lag()
  expect(shown(hers[0]!)).toContain('a/19')
})

test('a caller who joins a list that lags gets it at once', async () => {
  const { watch, write, loadAll } = await hurried()
  const hers = range(50).map((n) => watch('eve', 'a/*', above(n)))
  await loadAll(hers)
  await write(range(20).map((n) => `a/${n}`))
  const his = watch('bob', 'a/*', above(49))
  await his.frames(1)
  expect([shown(his).length, shown(hers[0]!).length]).toEqual([20, 0])
})

test('a list that moves to a lagging queue does not get its earlier commits again', async () => {
  const { watch, write, loadAll, store } = await hurried()
  // Only the delete of many entries is a change without paths.
  await write(
    range(501).map((n) => `b/${n}`),
    '{}',
  )
  const slow = range(50).flatMap((n) => ['ada', 'bob'].map((by) => watch(by, 'a/*', above(n))))
  const hers = watch('ada', 'b/*', above(0))
  await loadAll([...slow, hers])
  await slow.at(-1)!.own.lag()
  await write(range(40).map((n) => `a/${n}`))
  await store.deleteAll('b/*', () => undefined)
  await write(['b/new'])
  await hers.own.lag()
  const his = watch('bob', 'b/*', above(0))
  await his.frames(1)
  await his.own.lag()
  expect([shown(hers), shown(his)]).toEqual([['b/new'], ['b/new']])
})

test('callers take turns to load their queries on one glob', async () => {
  const { watch, loadAll } = await hurried()
  const hers = range(20).map((n) => watch('eve', 'a/*', above(n)))
  await watch('bob', 'a/*', { where: { n: 2 } }).frames(1)
  expect(hers.filter(({ copy }) => copy).length).toBeLessThan(5)
  await loadAll(hers)
})

test('a caller who falls too far behind reloads, and the others go on by patches', async () => {
  const { watch, write, loadAll, store } = await hurried()
  const hers = range(50).map((n) => watch('eve', 'a/*', { ...above(n), limit: 1 }))
  const his = watch('bob', 'b/*', above(0))
  await write(['b/long'], JSON.stringify({ n: 1, text: 'x'.repeat(1000) }))
  await loadAll([...hers, his])
  await his.own.lag()
  const before = his.texts.length
  await write(range(40).map((n) => `a/${n}`))
  for (const n of range(5)) {
    await write([`a/large${n}`], JSON.stringify('x'.repeat(3_000_000)))
    await write([`b/${n}`])
    await his.own.lag()
  }
  expect(his.texts.slice(before).filter((text) => text.includes('"snapshot":false'))).toHaveLength(
    5,
  )
  await store.write(range(5).map((n) => ({ path: `a/large${n}`, decide: () => null })))
  await write(['a/last'])
  await hers[49]!.own.lag()
  expect(shown(hers[49]!)).toEqual(['a/last'])
})

test('queries on many fields, and globs that overlap, still get exactly their entries', async () => {
  const { watch, write, loadAll } = await hurried()
  const byField = range(70).map((n) => watch('eve', 'a/*', { where: { [`f${n}`]: 1 } }))
  const byGlob = range(12).map((n) => watch('eve', `a/${'x'.repeat(n)}*`))
  await loadAll([...byField, ...byGlob])
  await write(['a/xxxxxxxxxx', 'a/below/it', 'b/1'], '{"f0":1,"f69":1}')
  for (const watcher of [byField[69]!, byGlob[10]!]) await watcher.own.lag()
  const withEntry = (watchers: Watcher[]) =>
    range(watchers.length).filter((n) => shown(watchers[n]!).length)
  expect([withEntry(byField), withEntry(byGlob)]).toEqual([[0, 69], range(11)])
  expect(shown(byField[69]!)).toEqual(['a/xxxxxxxxxx'])
})

test('however callers join, leave and write, each list ends with what a read gives', async () => {
  const queries: Range[] = [
    { where: { n: 1 } },
    above(-2),
    { where: { n: { in: [0, 2] } }, limit: 2 },
  ]
  const step = fc.oneof(
    fc.record({ caller: fc.constantFrom('ada', 'bob', 'cy'), query: fc.constantFrom(...queries) }),
    fc.record({ at: fc.nat(4), n: fc.option(fc.nat(2)) }),
    fc.constantFrom('pause' as const, 'leave' as const, 'clear' as const),
  )
  const property = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), async (steps) => {
    const { watch, store, values } = await hurried()
    const open: [ReturnType<typeof watch>, Range][] = []
    for (const each of steps) {
      if (each === 'pause') await new Promise((resolve) => setImmediate(resolve))
      else if (each === 'leave') open.shift()?.[0].own.close()
      else if (each === 'clear') await store.deleteAll('a/*', () => undefined)
      else if ('caller' in each) open.push([watch(each.caller, 'a/*', each.query), each.query])
      else {
        const data = each.n === null ? null : `{"n":${each.n}}`
        await store.write([{ path: `a/${each.at}`, decide: () => data }])
      }
    }
    for (const [watcher, query] of open) {
      await watcher.frames(1)
      await watcher.own.lag()
      expect(shown(watcher)).toEqual(pathsOf(await values.list('a/*', query)))
    }
  })
  await fc.assert(property, { numRuns: runCount(30, { soak: 3000 }) })
})
