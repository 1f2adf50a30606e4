import { expect, test } from 'vitest'
import { faultOf } from '../../src/core/json-syntax.ts'
import {
  compare,
  jsonPatchOf,
  mergePatchOf,
  withCurrentCounts,
} from '../../src/dashboard/data/merge.ts'

test.each([
  ['', 1, 1, 'expected a value'],
  ['{"half":', 1, 9, 'expected a value'],
  ['{\n  "a": 1,\n}', 3, 1, 'expected a name in double quotes'],
  ['{a: 1}', 1, 2, 'a name in double quotes'],
  ['{"a" 1}', 1, 6, 'a colon'],
  ['{"a": 1 "b": 2}', 1, 9, 'a comma or the end'],
  ['[1, 2', 1, 6, 'a comma or ]'],
  ['[01]', 1, 3, 'a comma'],
  ['[1, nul]', 1, 5, 'expected a value'],
  ['[1] // one', 1, 5, 'no comments'],
  ['[1] 2', 1, 5, 'expected the end'],
  ['["open]', 1, 2, 'needs a closing "'],
  ['["a\n"]', 1, 2, 'needs a closing "'],
  [String.raw`["\x"]`, 1, 2, String.raw`written \\`],
])(
  'the JSON syntax error in %j is reported with its line and column',
  (text, line, column, says) => {
    const fault = faultOf(text)
    expect(fault).toMatchObject({ line, column })
    expect(fault!.says).toContain(says)
  },
)

test('a syntax error under very many brackets is still reported', () => {
  expect(faultOf('['.repeat(100_000))).toMatchObject({ line: 1, says: 'it has a syntax error' })
})

test('JSON has no fault, whatever is in it', () => {
  const text = String.raw` {"a\"\\\u00e9": [1.50, -2e+9, true, null, {}], "b": {"c": []}} `
  expect(faultOf(text)).toBeUndefined()
  expect(faultOf(JSON.stringify('x'.repeat(2_000_000)))).toBeUndefined()
  expect(faultOf(`${JSON.stringify(['x'.repeat(2_000_000)])},`)).toMatchObject({ at: 2_000_004 })
})

const BEFORE = '{"price": 4.95, "offer": null, "at": {"town": "Oban", "zip": 1}}'

test('changes of different fields are both kept, with their digits', () => {
  const theirs = BEFORE.replace('4.95', '5.250')
  const mine = BEFORE.replace('null', '"2 for 9"').replace('"zip": 1', '"zip": 9007199254740993')
  expect(compare(BEFORE, theirs, mine)).toEqual({
    differences: [
      { name: 'price', before: '4.95', theirs: '5.250', mine: '4.95' },
      { name: 'offer', before: 'null', theirs: 'null', mine: '"2 for 9"' },
      { name: 'at.zip', before: '1', theirs: '1', mine: '9007199254740993' },
    ],
    both: '{"price":5.250,"offer":"2 for 9","at":{"town":"Oban","zip":9007199254740993}}',
  })
})

test('fields that one added or removed are added or removed', () => {
  const { both } = compare('{"a":1,"b":2}', '{"b":2,"new":3}', '{"a":1,"b":2,"mine":[4]}')
  expect(both).toBe('{"b":2,"new":3,"mine":[4]}')
})

test.each([
  ['{"a":1}', '{"a":2}', '{"a":3}', 'a'],
  ['{"a":1}', '{}', '{"a":3}', 'a'],
  ['{"a":[1]}', '{"a":[1,2]}', '{"a":[0,1]}', 'a'],
  ['1', '2', '{"a":3}', ''],
  [undefined, '{"a":2}', '{"a":3}', 'a'],
])(
  'the user decides on a field that both sides changed: %s, %s, %s',
  (before, theirs, mine, name) => {
    const { differences, both } = compare(before, theirs, mine)
    expect(both).toBeUndefined()
    expect(differences.map((one) => one.name)).toEqual([name])
  },
)

test.each([
  ['{"a":1,"b":null}', '{"a":1.50,"b":null}', '{"a":1.50}'],
  ['{"a":1,"b":{"c":1,"d":2}}', '{"b":{"c":1}}', '{"a":null,"b":{"d":null}}'],
  ['{"a":1}', '{"a":{},"b":[null]}', '{"a":{},"b":[null]}'],
  ['{"a":1}', '{"a":null}', undefined],
  ['{}', '{"a":{"b":null}}', undefined],
  ['[1]', '{"a":1}', undefined],
])('the merge patch from %s to %s is %s', (before, after, patch) => {
  expect(mergePatchOf(before, after)).toBe(patch)
})

test('a JSON Patch sets null, and names only the fields that changed', () => {
  expect(jsonPatchOf('{"left":3,"a/b":{"c":1,"d":2}}', '{"left":3,"a/b":{"c":null}}')).toBe(
    '[{"op":"add","path":"/a~1b/c","value":null},{"op":"remove","path":"/a~1b/d"}]',
  )
})

test('an edit follows the counts that it left alone, and keeps its own stocktake', () => {
  const texts = {
    before: '{"sizes":{"s":5,"m":5},"price":1}',
    theirs: '{"sizes":{"s":4,"m":4},"price":2}',
    mine: '{"sizes":{"s":5,"m":9},"price":1}',
  }
  expect(
    withCurrentCounts(texts, [
      ['sizes', 's'],
      ['sizes', 'm'],
    ]),
  ).toEqual({
    before: '{"sizes":{"s":4,"m":5},"price":1}',
    mine: '{"sizes":{"s":4,"m":9},"price":1}',
  })
})
