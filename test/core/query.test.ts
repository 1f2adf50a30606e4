import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { fieldsOf } from '../../src/core/query/fields.ts'
import { keyOf, keyOfJson } from '../../src/core/query/key.ts'
import { fieldOf } from '../../src/core/query/field-name.ts'
import { optionsIn, parseExact } from '../../src/core/query/parse.ts'
import { Query } from '../../src/core/query/query.ts'
import { Tally } from '../../src/core/query/tally.ts'
import { patternOf, targetOf } from '../../src/core/query/target.ts'
import { invalidRange, whereOf } from '../../src/core/query/words.ts'

test.each<[string[], object]>([
  [['a==5'], { a: { in: [5, '5'] } }],
  [['a:null', ' b = "1" '], { a: { in: [null, 'null'] }, b: { in: ['1'] } }],
  [['a<=1', 'a>-1.5'], { a: { lte: 1, gt: -1.5 } }],
  [['a>=x', 'a<y:z'], { a: { gte: 'x', lt: 'y:z' } }],
  [['a:in:x, 2, "y,\\"z"'], { a: { in: ['x', 2, '2', 'y,"z'] } }],
  [['a:in:'], { a: { in: [] } }],
  [['a:startsWith:4'], { a: { startsWith: '4' } }],
  [['{"a":1', '"b":9007199254740993}'], { a: 1, b: 9_007_199_254_740_993n }],
])('the conditions %j are parsed', (texts, where) => expect(whereOf(texts)).toEqual(where))

const conditions = (length: number) => Object.fromEntries(Array.from({ length }, (_, n) => [n, 1]))

test.each<[string, object, object]>([
  ['limit', { limit: 1 }, { limit: 1.5 }],
  ['order', { order: 'desc' }, { order: 'down' }],
  ['where', { where: conditions(16) }, { where: conditions(17) }],
  ['where.a', { where: { a: 'x'.repeat(1023) } }, { where: { a: 'x'.repeat(1024) } }],
  ['where.a', { where: { a: { startsWith: '' } } }, { where: { a: { startsWith: 1 } } }],
  ['where.a', { where: { a: { lt: 1n } } }, { where: { a: { lt: null } } }],
  ['where.a', { where: { a: { eq: 1 } } }, { where: { a: { toString: 1 } } }],
  ['orderBy', { orderBy: 'a'.repeat(4096) }, { orderBy: 'a'.repeat(4097) }],
  ['after', { after: undefined }, { after: null }],
])('the option %s is taken up to its bound (%#)', (name, taken, refused) => {
  expect(new Query(taken, invalidRange).options).toBe(taken)
  expect(() => new Query(refused, invalidRange)).toThrow(`'${name}' of a list`)
})

test('options travel with their glob in one text, which is the same in any order', () => {
  const options = {
    where: { b: { in: [2n ** 60n] }, a: 1 },
    from: 1n,
    to: 2n ** 60n,
    limit: undefined,
  }
  const target = targetOf('a/*', options)
  expect(target).toBe(`a/*\n{"from":1,"to":${2n ** 60n},"where":{"a":1,"b":{"in":[${2n ** 60n}]}}}`)
  expect([patternOf(target), optionsIn(target, invalidRange)]).toEqual(['a/*', options])
  expect([targetOf('a/*', { limit: undefined }), optionsIn('a/*', invalidRange)]).toEqual([
    'a/*',
    undefined,
  ])
  expect(() => optionsIn('a/*\n{"filter":1}', invalidRange)).toThrow('filter')
})

test('options nest six levels deep, and an object is not quoted in an error', () => {
  expect(parseExact('where', ' [[[[[[1]]]]]] ', invalidRange)).toEqual([[[[[[1]]]]]])
  expect(() => parseExact('where', '[[[[[[[1]]]]]]]', invalidRange)).toThrow('with dots')
  expect(() => invalidRange('after', { secret: 1 }, 'no')).toThrow("can't be this object or list")
  expect(fieldOf({}, 'toString')).toBeUndefined()
})

test('a value has the same key as its JSON', () => {
  for (const value of [null, [1], 'x'.repeat(1025), 1e21, 5, true]) {
    expect(keyOf(value)).toBe(keyOfJson(JSON.stringify(value)))
  }
  expect(keyOf(5n)).toBe(5)
})

test('groups are sorted, the one without a value first, and sums lose no small amount', () => {
  const tally = new Tally({ groupBy: 'g', sum: 'n' }, invalidRange)
  const all = [
    { g: 'a', n: 1 },
    { g: 'a', n: 1e100 },
    { g: null },
    { g: 'a', n: 2 },
    { n: 4 },
    { g: 'a', n: -1e100 },
  ]
  for (const data of all) tally.add(fieldsOf({ path: 'a', data: JSON.stringify(data) }))
  expect(tally.result('scan')).toStrictEqual({
    ...{ count: 6, sum: 7, source: 'scan' },
    groups: [
      { count: 1, sum: 4 },
      { value: null, count: 1, sum: 0 },
      { value: 'a', count: 4, sum: 3 },
    ],
  })
  expect(() => new Tally({ groupBy: 'a:b' }, invalidRange)).toThrow('groupBy')
})

test('a long text is compared by its first 1,024 characters, however they are written', async () => {
  const unit = fc.constantFrom('a', '\\"', '\\\\', '\\u00e9', '\\n', '😀', '\u2028', '\\\\u')
  const texts = fc.tuple(fc.integer({ min: 1010, max: 1026 }), fc.array(unit, { maxLength: 20 }))
  await fc.assert(
    fc.property(texts, ([count, units]) => {
      const json = `"${'x'.repeat(count)}${units.join('')}"`
      expect(keyOfJson(json)).toBe((JSON.parse(json) as string).slice(0, 1024))
    }),
  )
})
