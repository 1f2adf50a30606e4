import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  assertJson,
  countFields,
  isSameInOrder,
  isSameJson,
  jsonElements,
  jsonMembers,
  fieldsIn,
  parseInt64,
} from '../../src/core/json.ts'

const equalJson = (a: string, b: string) => isSameJson(a, b)

const invalid = expect.objectContaining({ code: 'SKERRY_JSON_INVALID', status: 400 }) as Error

/** JSON texts with blanks wherever they are allowed. */
const spaced = fc
  .tuple(fc.json({ maxDepth: 5 }), fc.constantFrom('', ' ', '\n\t', '\r\n  '))
  .map(([text, blank]) => {
    const loose = JSON.stringify(JSON.parse(text), undefined, blank.includes('\n') ? 2 : 0)
    return `${blank}${loose}${blank}`
  })

const hostile = 'a,]}{["\\" \u2028'

describe('fields of an object', () => {
  test('agree with JSON.parse', async () => {
    const values = fc.dictionary(
      fc.oneof(fc.string(), fc.constantFrom('', '__proto__', hostile)),
      spaced,
    )
    await fc.assert(
      fc.property(values, fc.constantFrom('', ' ', '\n'), (fields, blank) => {
        const text = `{${Object.entries(fields)
          .map(([key, value]) => `${blank}${JSON.stringify(key)}${blank}:${blank}${value}${blank}`)
          .join(',')}}`
        const found = jsonMembers(text)
        const parsed = new Map(Object.entries(JSON.parse(text) as object))
        expect([...found.keys()].sort()).toEqual([...parsed.keys()].sort())
        for (const [key, value] of found) expect(JSON.parse(value)).toEqual(parsed.get(key))
      }),
    )
  })

  test('keep the text of their values', () => {
    const fields = jsonMembers(' { "a" : 1.50 , "b":[ 1,{"c":"]}" } ] ,"d":-0}')
    expect([...fields]).toEqual([
      ['a', '1.50'],
      ['b', '[ 1,{"c":"]}" } ]'],
      ['d', '-0'],
    ])
  })

  test('keep integers that JSON.parse would round', () => {
    const timestamp = '1795207420889258771'
    expect(jsonMembers(`{"created":${timestamp}}`).get('created')).toBe(timestamp)
  })

  test('of the same name: the last one counts, escapes and all', () => {
    expect([...jsonMembers('{"a":1,"\\u0061":2,"b":3,"a":4}')]).toEqual([
      ['a', '4'],
      ['b', '3'],
    ])
  })

  test.each(['', ' ', '[]', '1', '"a"', 'null', '{', '{"a"}', '{"a":1,}', '{a:1}', '{"a":1} x'])(
    'are not to be had from %j',
    (text) => expect(() => jsonMembers(text)).toThrow(invalid),
  )
})

describe('elements of an array', () => {
  test('agree with JSON.parse', async () => {
    await fc.assert(
      fc.property(fc.array(spaced), (values) => {
        const text = `[${values.join(',')}]`
        const parsed = JSON.parse(text) as unknown[]
        expect(jsonElements(text).map((value) => JSON.parse(value) as unknown)).toEqual(parsed)
      }),
    )
  })

  test('are cut without the blanks around them', () => {
    expect(jsonElements('[ 1 ,\t"a,]" , {"b":[]}\n]')).toEqual(['1', '"a,]"', '{"b":[]}'])
    expect(jsonElements(' [ ] ')).toEqual([])
  })

  test.each(['{}', '1', '[1,]', '[', '[1', ']', '[1]]'])('are not to be had from %j', (text) =>
    expect(() => jsonElements(text)).toThrow(invalid),
  )
})

describe('hostile JSON', () => {
  const depth = 100_000

  test('a text that is 100,000 levels deep is split or refused without overflowing the stack', () => {
    const deep = '['.repeat(depth) + ']'.repeat(depth)
    expect(jsonElements(`[${deep},1]`)).toEqual([deep, '1'])
    expect(jsonMembers(`{"a":${deep}}`).get('a')).toBe(deep)
    const objects = '{"a":'.repeat(depth) + '1' + '}'.repeat(depth)
    expect(jsonMembers(objects).get('a')).toHaveLength(objects.length - '{"a":}'.length)
    for (const open of ['['.repeat(depth), '{"a":'.repeat(depth)]) {
      expect(() => jsonElements(open)).toThrow(invalid)
    }
  })

  test('of any text throws nothing but SKERRY_JSON_INVALID', async () => {
    const texts = fc.oneof(
      fc.string(),
      fc.string({ unit: fc.constantFrom(...'{}[]",:\\ \n01-eutrflasn') }),
      fc.json().chain((text) => fc.nat(text.length).map((end) => text.slice(0, end))),
    )
    await fc.assert(
      fc.property(texts, (text) => {
        for (const cut of [jsonMembers, jsonElements, assertJson]) {
          try {
            cut(text)
          } catch (error) {
            expect(error).toEqual(invalid)
          }
        }
      }),
      { numRuns: 2000 },
    )
  })

  test('errors do not repeat a huge text', () => {
    try {
      assertJson(`"${'x'.repeat(1e6)}`)
    } catch (error) {
      expect((error as Error).message.length).toBeLessThan(500)
      return
    }
    expect.unreachable()
  })
})

describe('int64', () => {
  test.each([
    ['0', 0n],
    ['-1', -1n],
    ['9223372036854775807', 9223372036854775807n],
    ['-9223372036854775808', -9223372036854775808n],
    ['1795207420889258771', 1795207420889258771n],
  ])('%s is read exactly', (text, value) => expect(parseInt64(text)).toBe(value))

  test.each([
    '9223372036854775808',
    '-9223372036854775809',
    '99999999999999999999',
    '1e3',
    '1.0',
    '01',
    '+1',
    '',
    ' 1',
    '1\n',
    '0x10',
    'null',
    '"1"',
    '1'.repeat(1e6),
  ])('%.30s is refused', (text) => expect(() => parseInt64(text)).toThrow(invalid))

  test('every int64 is read back', async () => {
    await fc.assert(
      fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), (value) => {
        expect(parseInt64(String(value))).toBe(value)
      }),
    )
  })
})

describe('comparing', () => {
  test.each([
    ['{"a":1,"b":[true,null]}', ' {"b" : [ true , null ], "a":1 }'],
    ['"<\\u003e\\/"', '"\\u003c>/"'],
    ['1.0', '1'],
    ['9223372036854775807', ' 9223372036854775807'],
    ['{"__proto__":{"a":1}}', '{"__proto__": {"a": 1}}'],
  ])('%s means %s', (a, b) => {
    expect(equalJson(a, b)).toBe(true)
  })

  test.each([
    ['9223372036854775807', '9223372036854775806'],
    ['1', '"1"'],
    ['"n1"', '1'],
    ['{}', '[]'],
    ['{"a":1}', '{"b":1}'],
    ['{"a":1}', '{"a":1,"b":1}'],
    ['[1,2]', '[2,1]'],
    ['null', 'false'],
  ])('%s is not %s', (a, b) => {
    expect(equalJson(a, b)).toBe(false)
  })

  test('agrees with the comparison of parsed values', async () => {
    const { json } = fc.letrec<{ json: string }>((tie) => {
      const field = fc.tuple(fc.constantFrom('a', '\\u0061', 'b'), tie('json'))
      return {
        json: fc.oneof(
          { maxDepth: 4 },
          fc.constantFrom('1', ' 1.0 ', '"1"'),
          fc.array(tie('json'), { maxLength: 2 }).map((all) => `[${all.join()}]`),
          fc
            .array(field, { maxLength: 2 })
            .map((all) => `{${all.map((one) => `"${one.join('":')}`).join()}}`),
        ),
      }
    })
    const check = fc.property(
      json,
      json,
      (a, b) => equalJson(a, b) === isDeepStrictEqual(JSON.parse(a), JSON.parse(b)),
    )
    await fc.assert(check, { numRuns: 5000 })
  })

  test('holds for any value written in another way, and for deep and long ones', async () => {
    await fc.assert(
      fc.property(spaced, (text) => equalJson(text, JSON.stringify(JSON.parse(text)))),
    )
    const deep = '['.repeat(100_000) + ']'.repeat(100_000)
    expect(equalJson(deep, ` ${deep}`)).toBe(true)
    const long = JSON.stringify('x'.repeat(5_000_000))
    expect(equalJson(long, ` ${long}`)).toBe(true)
  })
})

test('fields are counted and split only up to a bound', () => {
  const text = ' { "a":[1], "b":{"c":2}, "d":3 }'
  expect([1, 2, 3].map((most) => countFields(text, most))).toEqual([2, 3, 3])
  expect([...fieldsIn(text, 2).keys()]).toEqual(['a', 'b'])
})

test('a comparison in order ignores spelling, but not the order of fields', () => {
  const inOrder = (a: string, b: string) => isSameInOrder(a, b)
  expect(
    inOrder('{"a":[1,"<",{}],"b":-0.5}', ' { "\\u0061": [1e0, "\\u003c", { }], "b": -5e-1 } '),
  ).toBe(true)
  for (const other of [
    '{"b":2,"a":1}',
    '{"a":1}',
    '{"a":1,"b":2,"c":3}',
    '{"a":1,"b":"2"}',
    '["a",1,"b",2]',
  ]) {
    expect([inOrder('{"a":1,"b":2}', other), inOrder(other, '{"a":1,"b":2}')], other).toEqual([
      false,
      false,
    ])
  }
})

test('the order of fields counts only beyond the limits of an entry', () => {
  const nested = (levels: number, core: string) => '['.repeat(levels) + core + ']'.repeat(levels)
  const reordered = (levels: number) =>
    equalJson(nested(levels, '{"a":1,"b":2}'), nested(levels, '{"b":2,"a":1}'))
  expect([reordered(127), reordered(128)]).toEqual([true, false])
})

test('equality is judged by every nested part', () => {
  for (const [a, b] of [
    ['[[1],[2]]', '[[3],[2]]'],
    ['[{}]', '[1]'],
    ['{"a":{}}', '{"__proto__":{}}'],
    ['{"__proto__":{}}', '{"a":{}}'],
  ]) {
    expect(equalJson(a!, b!)).toBe(false)
  }
})
