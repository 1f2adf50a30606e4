import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Answers } from '../../../src/client/offline/replica/answers.ts'
import { Overlay } from '../../../src/client/offline/replica/overlay.ts'
import { Selector } from '../../../src/client/offline/replica/selector.ts'
import { EntryTable } from '../../../src/client/offline/replica/table.ts'
import { entryOf, type Version } from '../../../src/client/offline/replica/version.ts'
import type { ShownWrite } from '../../../src/client/offline/parts.ts'
import { fieldsOf } from '../../../src/core/query/fields.ts'
import type { ListQuery } from '../../../src/core/query/options.ts'
import { targetOf } from '../../../src/core/query/target.ts'
import { runCount } from '../../support/tiers.ts'

const PATHS = Array.from({ length: 400 }, (_, n) => `a/${n}`)
const TEXTS = ['', 'a', 'ab', 'Äb', 'B', 'b\uffff', 'crème', '2026-01-01T09:00+02:00', '12']
const LONG = 'a'.repeat(1100)

const text = fc.constantFrom(...TEXTS)
const ordered = fc.oneof(text, fc.constantFrom(-1, 0, 0.5, 1, 2, 3, 2 ** 60))
const scalar = fc.oneof({ arbitrary: ordered, weight: 5 }, fc.constantFrom(null, true, false))
const value = fc.oneof(
  { arbitrary: scalar, weight: 9 },
  fc.constantFrom<unknown>([], [1, 'a'], {}, `${LONG}B`, `${LONG}creme`),
)
const line = fc.record({ z: value, y: scalar }, { requiredKeys: [] })
const data = fc.record(
  {
    before: fc.constantFrom<unknown>('x', '"x":1', ['y'], { x: 1 }),
    x: value,
    y: value,
    in: fc.oneof(line, fc.array(line, { maxLength: 3 })),
  },
  { requiredKeys: [] },
)
const field = fc.constantFrom('x', 'x', 'y', 'in.z', '$created', '$path')
const condition = fc
  .array(
    fc.oneof(
      fc.tuple(fc.constantFrom('eq', 'ne', 'has'), scalar),
      fc.tuple(fc.constantFrom('lt', 'lte', 'gt', 'gte'), ordered),
      fc.tuple(fc.constantFrom('startsWith', 'contains'), text),
      fc.tuple(fc.constant('in'), fc.array(scalar, { maxLength: 6 })),
      fc.tuple(fc.constantFrom('since', 'before'), fc.constant('1970-01-01T00:00:00.00000002Z')),
      fc.tuple(fc.constant('exists'), fc.boolean()),
    ),
    { minLength: 1, maxLength: 2 },
  )
  .map((operators) => Object.fromEntries<unknown>(operators))
const conditions = (minKeys: number) => fc.dictionary(field, condition, { minKeys, maxKeys: 2 })
const query = fc.record({
  where: fc.oneof(
    conditions(0),
    fc
      .tuple(conditions(0), fc.array(conditions(1), { maxLength: 3 }))
      .map(([all, $or]) => ({ ...all, $or })),
  ),
  orderBy: fc.option(field, { nil: undefined }),
  order: fc.constantFrom(undefined, 'asc', 'desc'),
  collate: fc.constantFrom(undefined, undefined, undefined, 'de', 'time'),
  limit: fc.constantFrom(undefined, 1, 3, 3, 20),
  after: fc.option(fc.constantFrom(...PATHS), { nil: undefined, freq: 2 }),
})

/**
 * Changes `count` paths in a row. Many at once are merged into an index, and get pending entries indexes of their own.
 */
const step = fc.record({
  does: fc.constantFrom(
    ...(['arrive', 'forget', 'set', 'patch', 'add', 'delete', 'settle', 'refuse'] as const),
    ...(['delete by glob'] as const),
  ),
  from: fc.nat(PATHS.length - 1),
  count: fc.constantFrom<number>(1, 1, 5, 300),
})
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

/** A table with one overlay that hears of each change of the outbox, and one that gets all writes each time. */
function device(pool: readonly object[]) {
  const table = new EntryTable(() => 0)
  const [overlay, replayed] = [new Overlay(table), new Overlay(table)]
  let writes: ShownWrite[] = []
  let [timestamp, turn] = [100n, 0]
  const next = () => pool[turn++ % pool.length]!
  const arrive = (path: string, updated: bigint) => {
    const data = turn % 17 === 16 && next() ? null : JSON.stringify(next())
    table.set(path, { path, created: BigInt(1 + (turn % 40)), updated, data, node: 'n', atMs: 0 })
  }
  for (const path of PATHS.slice(0, 350)) arrive(path, 0n)
  table.cover(new Selector('a/*', table))
  const append = (kind: ShownWrite['kind'], path: string) => {
    const write = { kind, path, stamp: ++timestamp, data: kind === 'add' ? { x: 1 } : next() }
    writes.push(write)
    overlay.change({ appended: [write] })
  }
  const play = ({ does, from, count }: Step) => {
    const paths = Array.from({ length: count }, (_, at) => PATHS[(from + at) % PATHS.length]!)
    if (does === 'arrive') for (const path of paths) arrive(path, timestamp - BigInt(from % 3))
    else if (does === 'forget') for (const path of paths.slice(0, 5)) table.set(path, undefined)
    else if (does === 'delete by glob') append('delete', `a/${from % 10}*`)
    else if (does === 'settle') {
      const settled = writes.filter(({ refused }) => !refused).slice(0, count)
      writes = writes.filter((write) => !settled.includes(write))
      overlay.change({ settled })
    } else if (does === 'refuse') {
      const refused = { code: 'SKERRY_FORBIDDEN', status: 403, message: 'no' }
      writes = writes.map((write, at) => (at < count ? { ...write, refused } : write))
      overlay.change({ all: [...writes] })
    } else for (const path of paths) append(does, path)
    replayed.change({ all: [...writes] })
  }
  return { table, overlay, replayed, play }
}

/** Answers a query without any index. */
function scan({ query }: Selector, versions: readonly Version[]): Version[] {
  return versions
    .filter((version) => query.accepts(version, fieldsOf(version)))
    .map((version) => ({ version, place: query.placeOf(version, fieldsOf(version)) }))
    .sort((a, b) => query.compare(a.place, b.place))
    .map(({ version }) => version)
}

const pool = fc.array(data, { minLength: 30, maxLength: 61 })
const textOf = (version?: Version) =>
  version && `${version.path} ${version.pending} ${version.data}`

test('indexes answer as a scan does, while entries arrive and writes are pending', async () => {
  const queries = fc.array(query, { minLength: 6, maxLength: 6 })
  await fc.assert(
    fc.property(
      pool,
      fc.array(step, { size: 'max', maxLength: 8 }),
      queries,
      (all, steps, asked) => {
        const { table, overlay, play } = device(all)
        const answers = new Answers(table, overlay)
        for (const each of [undefined, ...steps]) {
          if (each) play(each)
          for (const { after, collate, ...rest } of asked) {
            const cursor = after === undefined ? undefined : table.get(after)
            const options = {
              ...rest,
              collate: rest.orderBy && collate,
              after: cursor?.data ? entryOf(cursor) : undefined,
            }
            const selector = new Selector(targetOf('a/*', options), table)
            const [{ versions }, count] = [answers.find(selector), answers.count(selector)!.count]
            const shown = PATHS.flatMap((path) => overlay.get(path) ?? []).filter(
              ({ data }) => data,
            )
            const scanned = scan(selector, shown)
            expect(versions.map(textOf)).toEqual(scanned.slice(0, rest.limit).map(textOf))
            expect(count).toBe(scanned.length)
          }
        }
      },
    ),
    { numRuns: 30 },
  )
})

test('an updated answer equals a fresh one, also while the known part of its list changes', async () => {
  const queries = fc.array(query, { minLength: 6, maxLength: 6 })
  const known = fc.constantFrom(undefined, undefined, undefined, 'all', 'first', 'nothing')
  const steps = fc.array(fc.tuple(step, known), { size: 'max', maxLength: 20 })
  await fc.assert(
    fc.property(pool, steps, queries, (all, played, asked) => {
      const { table, overlay, play } = device(all)
      const answers = new Answers(table, overlay)
      const views = asked.map(({ where, orderBy, order, collate, limit }, at) => {
        // Random conditions leave few entries, so half of the lists have none.
        const options = { where: at % 2 ? where : {}, orderBy, order, limit }
        const target = targetOf('a/*', { ...options, collate: orderBy && collate })
        const selector = new Selector(target, table)
        return { selector, answer: answers.find(selector) }
      })
      for (const [each, part] of played) {
        overlay.changed.clear()
        // Random paths would rarely be among the first three.
        const first = views[0]!.answer.versions[each.from % 4]
        play({ ...each, from: first ? PATHS.indexOf(first.path) : each.from })
        if (part) table.coverages.clear()
        if (part === 'all') table.cover(new Selector('a/*', table))
        for (const view of views) {
          const { selector, answer: before } = view
          if (part === 'first') table.cover(selector, before.versions.at(-1))
          // A complete answer stays as it is until one of its glob's entries changes.
          const changed = new Set(overlay.changed).add(PATHS[0]!)
          view.answer = answers.update(selector, before, changed)
          const fresh = answers.find(selector)
          expect(view.answer.versions.map(textOf)).toEqual(fresh.versions.map(textOf))
          expect(view.answer.complete).toBe(fresh.complete)
        }
      }
    }),
    { numRuns: runCount(30, { soak: 300 }) },
  )
})

test('an overlay that follows each change of the outbox shows what a replay of all writes does', async () => {
  const near = step.map((each) => ({ ...each, from: each.from % 4, count: each.count % 3 || 1 }))
  await fc.assert(
    fc.property(pool, fc.array(near, { size: 'max', maxLength: 40 }), (all, steps) => {
      const { overlay, replayed, play } = device(all)
      for (const each of steps) {
        play(each)
        const [shown, right] = [overlay, replayed].map((one) =>
          PATHS.slice(0, 12).map((path) => textOf(one.get(path))),
        )
        expect(shown).toEqual(right)
        expect([...replayed.changed].filter((path) => !overlay.changed.has(path))).toEqual([])
        for (const one of [overlay, replayed]) one.changed.clear()
      }
    }),
    { numRuns: 100 },
  )
})

test.each<[string, ListQuery, number]>([
  ['the first page', { orderBy: 'name', limit: 5 }, 5],
  ['the first page in a language', { orderBy: 'name', collate: 'de', limit: 5 }, 5],
  ['the newest entries', { limit: 5 }, 5],
  ['a prefix', { where: { name: { startsWith: 'Tea 9' } }, orderBy: 'name', limit: 5 }, 5],
  ['a range', { where: { n: { gte: 10, lt: 15 } } }, 5],
  ['a part of a text', { where: { name: { contains: 'EA 199' } } }, 11],
  ['a part that no text has', { where: { name: { contains: 'x' } }, orderBy: 'name', limit: 5 }, 0],
  ['either of two values', { where: { $or: [{ n: 7 }, { name: 'Tea 8' }, { n: 8 }] } }, 2],
  ['a common value, sorted', { where: { active: true }, orderBy: 'n', limit: 5 }, 5],
])('a search for %s reads few entries, however many writes are pending', (_, options, found) => {
  const table = new EntryTable(() => 0)
  const overlay = new Overlay(table)
  let reads = 0
  for (let n = 0; n < 2000; n++) {
    const [path, data] = [`a/${n}`, JSON.stringify({ name: `Tea ${n}`, n, active: true })]
    const version = { path, created: BigInt(n + 1), updated: 0n, data, node: 'n', atMs: 0 }
    table.set(path, Object.defineProperty(version, 'data', { get: () => (reads++, data) }))
    const write = { kind: 'add', path, stamp: BigInt(5000 + n), data: { sold: 1 } } as const
    if (n % 2 === 0) overlay.change({ appended: [write] })
  }
  const [answers, selector] = [
    new Answers(table, overlay),
    new Selector(targetOf('a/*', options), table),
  ]
  const find = () => {
    const { versions } = answers.find(selector)
    return [versions.length, answers.hints(selector, versions)]
  }
  find()
  reads = 0
  expect(find()).toEqual([found, []])
  expect(reads).toBeLessThan(200)
})
