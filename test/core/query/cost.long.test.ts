import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { fieldsOf } from '../../../src/core/query/fields.ts'
import { includes } from '../../../src/core/query/search.ts'
import { folded, momentOf } from '../../../src/core/query/texts.ts'
import { Rows } from '../../../src/features/indexes/rows.ts'
import { queryOf } from '../../../src/state/reads/range.ts'

const many = <T>(length: number, make: (n: number) => T) =>
  Array.from({ length }, (_, n) => make(n))
const meets = (data: unknown, where: object) =>
  queryOf({ where }).meets(fieldsOf({ path: 'a', data: JSON.stringify(data) }))

const lines = many(20, (n) => ({ at: `2026-01-${10 + n}T00:00Z` }))

test.each([
  ['text', { contains: 'thé' }],
  ['lines.at', { contains: 'thé' }],
  ['lines.at', { has: 1 }],
  ['lines.at', { ne: 1, gt: '3' }],
])('16 branches parse and fold %s no more often than two (%j)', (field, condition) => {
  const data = JSON.stringify({ text: 'Crème '.repeat(500), lines })
  const spies = [vi.spyOn(JSON, 'parse'), vi.spyOn(String.prototype, 'toLowerCase')]
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
  const callsFor = (branches: number) => {
    const query = queryOf({ where: { $or: many(branches, () => ({ [field]: condition })) } })
    for (const spy of spies) spy.mockClear()
    query.meets(fieldsOf({ path: 'a', data }))
    return spies.map((spy) => spy.mock.calls.length)
  }
  expect(callsFor(16)).toEqual(callsFor(2))
})

test('a condition inside an array gives the same as testing each value', async () => {
  const times = ['2026-01-01T10:00+05:00', '2026-01-01T08:00Z', '2026-01-01T07:00-05:00']
  const texts = ['', 'a', 'B', 'a b', 'a\nb', ...times]
  const ordered = [...texts, -1, 0, 10, 9]
  const conditions = [
    ...['eq', 'ne', 'lt', 'lte', 'gt', 'gte'].flatMap((name) =>
      ordered.map((value) => ({ [name]: value })),
    ),
    ...texts.flatMap((text) => [{ contains: text }, { startsWith: text }]),
    ...times.flatMap((time) => [{ since: time }, { before: time }]),
    { in: ['a', 0, null] },
    { notIn: ['a', 0, null] },
  ]
  const values = fc.array(fc.constantFrom<unknown>(...ordered, null, true, { x: 'a' }), {
    minLength: 1,
    maxLength: 5,
  })
  await fc.assert(
    fc.property(values, (all) => {
      const list = all.map((v) => ({ v }))
      for (const condition of conditions) {
        const each = list.map((item) => meets(item, { v: condition }))
        const expected =
          'ne' in condition || 'notIn' in condition ? !each.includes(false) : each.includes(true)
        expect(meets({ list }, { 'list.v': condition }), JSON.stringify(condition)).toBe(expected)
      }
    }),
  )
})

test('a long search text is found wherever includes finds it', async () => {
  const runs = (minLength: number, maxLength: number) =>
    fc
      .array(fc.constantFrom('a'.repeat(126), `${'a'.repeat(126)}b`), { minLength, maxLength })
      .map((all) => all.join(''))
  await fc.assert(
    fc.property(
      runs(0, 12),
      runs(2, 5),
      (text, part) => includes(text, part) === text.includes(part),
    ),
  )
})

test('folding handles long texts, and sorts only short runs of marks', () => {
  expect(folded('É’ß\tか\u3099🍵'.repeat(3000))).toBe("e'ss が🍵".repeat(3000))
  const run = '\u05b0'.repeat(15) + '\u05b1'.repeat(15)
  expect(folded('\u05b1\u05b0'.repeat(30))).toBe(`${run}\u034f${run}`)
})

test('all spellings of a field share one value', () => {
  const fields = fieldsOf({ path: 'p', data: '{"a":{"b":"x"},"a.b":"y","$path":"z"}' })
  const same = ['a.b', '"a".b', 'a."b"', '"\\u0061".b']
  const where = Object.fromEntries(same.map((name) => [name, 'x']))
  Object.assign(where, { '"a.b"': 'y', '"$path"': 'z', $path: 'p' })
  expect(queryOf({ where }).meets(fields)).toBe(true)
  expect(new Set(same.map(fields.whole!)).size).toBe(1)
})

test('fields inside one another have the same values when they are read together', async () => {
  const names = many(10, (n) => `a${'.a'.repeat(n)}`)
  expect(meets({}, Object.fromEntries(names.map((name) => [name, { exists: false }])))).toBe(true)
  const { object } = fc.letrec((tie) => ({
    object: fc.record({ a: tie('value') }),
    value: fc.oneof(
      { maxDepth: 6, depthSize: 'max' },
      fc.constantFrom<unknown>(1, 'x', 'Y', null, {}),
      tie('object'),
      fc.array(tie('value'), { maxLength: 4 }),
    ),
  }))
  await fc.assert(
    fc.property(object, fc.nat(1), (data, indent) => {
      const read = (name: string, all?: string[]) => {
        const fields = fieldsOf({ path: 'a', data: JSON.stringify(data, null, indent) })
        const [key, whole] = [fields(name, all), fields.whole!(name)]
        return [key, whole.isInArray, whole.elements, whole.folded]
      }
      for (const name of names) expect(read(name, names)).toEqual(read(name))
    }),
  )
})

test.each([
  ['contains', 'includes', ['-'.repeat(70_000)]],
  ['startsWith', 'startsWith', many(4100, (n) => n)],
] as const)('one pass over a large value answers each %s', async (operator, method, filler) => {
  const texts = (maxLength: number) =>
    fc.array(fc.string({ unit: fc.constantFrom('a', 'b', 'c'), maxLength }), { minLength: 3 })
  await fc.assert(
    fc.property(texts(8), texts(4), (stored, terms) => {
      const data = JSON.stringify({ l: [{ v: [...stored, ...filler] }] })
      const fields = fieldsOf({ path: 'a', data })
      const $or = terms.map((term) => ({ 'l.v': { [operator]: term } }))
      const { allClauses } = queryOf({ where: { $or } })
      expect(allClauses.map(({ holds }) => holds(fields('l.v'), fields))).toEqual(
        terms.map((term) => stored.some((text) => text[method](term))),
      )
    }),
    { numRuns: 25 },
  )
})

test('a time is read as Date reads it, unless its day does not exist', () => {
  for (const day of ['0000-02-29', '0099-12-31', '1969-01-01', '2024-02-29', '9999-12-31'])
    for (const time of [`${day}T00:00Z`, `${day}T23:59:58.25-03:30`, `${day}T01:02:03+14:00`])
      expect(momentOf(time)).toBe(BigInt(Date.parse(time)) * 1_000_000n)
  for (const day of ['2100-02-29', '2026-04-31', '2026-01-00', '2026-00-01', '2026-13-01'])
    expect(momentOf(`${day}T00:00Z`)).toBeUndefined()
})

test.each([{ $or: [{ n: 1 }, { n: { gt: 0 } }] }, { tags: { hasAny: ['a', 'b'] } }])(
  'an index lets its caller pause at each repeated row of %j',
  (where) => {
    const rows = new Rows(['n', 'tags'], [])
    const entry = { created: 1n, updated: 0n, origin: 'a', data: '{"n":1,"tags":["a","b"]}' }
    rows.apply(['a/1', 'a/2'].map((path) => ({ path, row: rows.rowOf({ path, ...entry }) })))
    const steps = Array.from(rows.candidates(queryOf({ where })).rows, (row) => row?.path)
    expect(steps).toEqual(['a/1', 'a/2', undefined, undefined])
  },
)
