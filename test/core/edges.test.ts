import { expect, test, vi } from 'vitest'
import { httpUrl } from '../../src/core/address.ts'
import { Copy, sharedValue } from '../../src/core/copy.ts'
import { momentIn } from '../../src/core/moment.ts'
import { fieldsOf } from '../../src/core/query/fields.ts'
import { COMPOSITE, keyJson } from '../../src/core/query/key.ts'
import { fieldOf } from '../../src/core/query/field-name.ts'
import { optionsIn, parseExact } from '../../src/core/query/parse.ts'
import { Query } from '../../src/core/query/query.ts'
import { Tally } from '../../src/core/query/tally.ts'
import { exactJson, targetOf } from '../../src/core/query/target.ts'
import { invalidRange } from '../../src/core/query/words.ts'
import { Watch } from '../../src/core/watch.ts'

const numbers = (length: number) => Array.from({ length }, (_, n) => n)

test.each([
  ['wss://a:65535/', 'https://a:65535'],
  ['a:65536', undefined],
])('the address %s is %s', (address, url) => expect(httpUrl(address)).toBe(url))

test.each([
  ['2000-02-29', '2000-02-29T00:00'],
  ['2100-02-29', undefined],
  ['2026-01-00', undefined],
])('the day %s begins at %s', (day, moment) => expect(momentIn(day)).toBe(moment))

test.each([
  [{}, []],
  [[], {}],
  [{ a: undefined }, { b: undefined }],
])('a value %j is not mistaken for %j', (before, after) => {
  const entry = (data: unknown) => ({ path: 'a', created: 1n, updated: 0n, data }) as never
  expect(sharedValue(entry(before), entry(after))).toStrictEqual(entry(after))
})

test('a copy takes only the patch that follows its version, and reads times exactly', () => {
  const frame = (previous: string) => {
    const data = '[{"op":"replace","path":"/created","value":9007199254740993}]'
    return new Map(Object.entries({ version: '"2"', previous, data }))
  }
  const copy = new Copy('a', { version: '1', value: { created: 1n } as never })
  expect(() => new Copy('a').take(frame('"1"'))).toThrow(/missing/)
  expect(() => copy.take(frame('"0"'))).toThrow(/missing/)
  copy.take(frame('"1"'))
  expect(copy.held).toEqual({ version: '2', value: { created: 9_007_199_254_740_993n } })
})

test('a closed watch ends once, and accepts no listener', () => {
  const [subscribe, ended] = [vi.fn(), vi.fn()]
  const watch = new Watch(
    { value: 1, live: true, failure: undefined, ended: false, subscribe },
    ended,
  )
  watch.close()
  watch.close()
  watch.listen(vi.fn())()
  expect([ended.mock.calls, subscribe.mock.calls]).toEqual([[[]], []])
})

test.each<[string, object]>([
  ['from', { from: 1 }],
  ['to', { to: '1' }],
  ['after', { after: { path: 'a', created: 1 } }],
  ['after', { after: { created: 1n } }],
  ['orderBy', { orderBy: 7 }],
  ['where.n', { where: { n: { in: numbers(1001) } } }],
])('a query with a bad %s is refused', (name, options) => {
  expect(() => new Query(options, invalidRange)).toThrow(name)
})

test('a query has up to 1000 values in a list, and 64 K characters', () => {
  expect(new Query({ where: { n: { in: numbers(1000) } } }, invalidRange).clauses).toHaveLength(1)
  expect(parseExact('where', '1'.padEnd(65_536), invalidRange)).toBe(1)
  expect(() => parseExact('where', '1'.padEnd(65_537), invalidRange)).toThrow(/at most/)
})

test.each([
  ['$path', {}, 'a/1'],
  ['x.y', { x: { y: 2 } }, 2],
  ['x', { x: [1] }, COMPOSITE],
  ['x', { x: -Infinity }, -Infinity],
])('a page sorted by %s goes on after %j', (orderBy, data, key) => {
  const target = targetOf('a/*', { orderBy, after: { path: 'a/1', created: 1n, data } })
  expect(optionsIn(target, invalidRange)?.after).toEqual({ path: 'a/1', created: 1n, key })
})

test('lists and texts have no fields, and keys without JSON have a text', () => {
  expect([fieldOf([1], '0'), fieldOf('ab', 'length')]).toEqual([undefined, undefined])
  expect([keyJson(undefined), keyJson(COMPOSITE), exactJson([Infinity])]).toEqual([
    '',
    '{}',
    '[1e999]',
  ])
})

test('a count adds up long numbers, and refuses a sum or groups beyond its bounds', () => {
  const counted = (options: object, values: readonly unknown[]) => {
    const tally = new Tally(options, invalidRange)
    for (const n of values) tally.add(fieldsOf({ path: 'a', data: `{"n":${String(n)}}` }))
    return tally.result('scan')
  }
  expect(counted({ sum: 'n' }, [2n ** 60n, '"7"']).sum).toBe(2 ** 60)
  expect(counted({ groupBy: 'n' }, ['[[1]]', '{}']).groups).toEqual([{ value: {}, count: 2 }])
  expect(counted({ groupBy: 'n' }, numbers(10_000)).groups).toHaveLength(10_000)
  expect(() => counted({ groupBy: 'n' }, numbers(10_001))).toThrow(/more than 10000/)
  expect(() => counted({ sum: 'n' }, [1e308, 1e308])).toThrow(/too large/)
})
