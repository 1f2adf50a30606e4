import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { ListQuery } from '../../../src/core/query/options.ts'
import { Spelling } from '../../../src/core/query/search-word.ts'
import { untilOnline } from '../../client/connected.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { runningNode } from '../../server/running.ts'
import { ranked, score } from './search-oracle.ts'

const WORDS = [
  'tea Teapot steak green Filterkaffee Kaffee Crème Straße İstanbul A4000 250',
  'зелёный Чайник ΚΑΦΈΣ καφές 静岡県産緑茶 緑茶 がっこう 녹차라떼한잔 𠮷野家の𠮷牛丼',
  'القهوة ١٢٣٤٥ שוקולד मसालेदार ชาเขียว',
  'Wi-Fi wifi 40-12 12-40 ＴＥＡ ｺｰﾋｰ コーヒー قَهْوَة ﬁlter',
].flatMap((line) => line.split(' '))
const PATHS = Array.from({ length: 300 }, (_, n) => `a/${n}`)

const word = fc.constantFrom(...WORDS)
const text = fc
  .array(fc.tuple(word, fc.constantFrom(' ', ' ', ', ', '-', '', '。', '،', '।', '🍵', '\n')), {
    maxLength: 4,
  })
  .map((parts) => parts.flat().join(''))
const data = fc.record(
  {
    name: text,
    notes: fc.oneof(text, fc.array(text, { maxLength: 2 }), fc.constant(250)),
    n: fc.nat(3),
  },
  { requiredKeys: ['name', 'n'], noNullPrototype: true },
)
const typed = fc
  .tuple(word, fc.nat(6), fc.constantFrom(0, 1, 9), fc.constantFrom('', '', 'e'))
  .map(
    ([whole, at, removed, added]) =>
      Array.from(whole).toSpliced(at, removed, added).join('') || 'e',
  )
const query = fc.record({
  search: fc.record({
    text: fc
      .array(fc.oneof(typed, word), { minLength: 1, maxLength: 2 })
      .map((words) => words.join(' ')),
    fields: fc.shuffledSubarray(['name', 'notes'], { minLength: 1 }),
    typos: fc.boolean(),
  }),
  where: fc.constantFrom(undefined, undefined, { n: 1 }),
  orderBy: fc.constantFrom(undefined, undefined, 'n'),
  limit: fc.constantFrom(undefined, 1, 5),
})
const change = fc.tuple(fc.nat(9), fc.option(data))

test('scans, indexes, watches and a device with pending writes follow one rule, in several scripts', async () => {
  const model = new Map<string, Record<string, unknown>>(
    (await fc.sample(data, { numRuns: PATHS.length })).map((each, at) => [PATHS[at]!, each]),
  )
  model.set('a/long', { name: 'tea', notes: `${' '.repeat(70_000)}Kaffee`, n: 1 })
  const index = { 'a/*': ['n'] }
  const scan = await runningNode({ index })
  const indexed = await runningNode({ index, textIndex: { 'a/*': ['name', 'notes'] } })
  const gone = await runningNode()
  for (const { state } of [scan, indexed, gone])
    await state.batch([...model].map(([path, data]) => ({ op: 'set', path, data })))
  const device = await tablet({ keep: ['a/*'] }).visit(gone)
  await gone.close()
  await untilOnline(device, false)
  const readers = [scan.state, indexed.state, device]
  const pathsOf = (entries?: readonly { path: string }[]) => entries?.map(({ path }) => path)
  const matches = ({ search, where, orderBy }: ListQuery): string[] => {
    const nOf = (path: string) => model.get(path)!['n'] as number
    const paths = ranked(model, search!).filter((path) => !where || nOf(path) === 1)
    return orderBy ? paths.sort().sort((a, b) => nOf(a) - nOf(b)) : paths
  }
  let found = 0
  const agree = fc.property(query, change, async (options, [at, next]) => {
    const watches = [
      scan.state.watch('a/*', options),
      indexed.state.watch('a/*', options),
      device.watch('a/*', options),
    ]
    const untilWatched = (paths: string[]) =>
      expect
        .poll(() => watches.map(({ value }) => pathsOf(value)), { interval: 2 })
        .toEqual(Array(3).fill(paths.slice(0, options.limit)))
    const before = matches(options)
    await untilWatched(before)
    const path = before[at] ?? `a/new${at}`
    const value = next ?? (model.has(path) ? null : { name: options.search.text, n: 1 })
    for (const reader of readers) await (value ? reader.set(path, value) : reader.delete(path))
    if (value) model.set(path, value)
    else model.delete(path)
    const expected = matches(options)
    const { search, where, limit } = options
    for (const reader of readers) {
      const list = await reader.list('a/*', options)
      expect(pathsOf(list)).toEqual(expected.slice(0, limit))
      if (reader === indexed.state) expect(list.source).toBe('index')
      expect((await reader.count('a/*', { search, where })).count).toBe(expected.length)
    }
    await untilWatched(expected)
    for (const watch of watches) watch.close()
    found += Number(expected.length > 1)
  })
  await fc.assert(agree, { numRuns: 40, endOnFailure: true })
  expect(found).toBeGreaterThan(10)
})

test('a typo is one edit or swap from the start of a word', async () => {
  const letters = (minLength: number) =>
    fc.string({ unit: fc.constantFrom('a', '𠮷', '𠮟'), minLength, maxLength: 7 })
  const agree = fc.property(letters(4), letters(3), letters(1), (sought, a, b) => {
    const expected = Math.max(score(sought, a, true), score(sought, b, true))
    return new Spelling(sought, true).scoreIn(` ${a} ${b} `) === expected
  })
  await fc.assert(agree, { numRuns: 5000 })
})
