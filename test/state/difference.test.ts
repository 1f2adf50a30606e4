import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { differenceOf } from '../../src/state/live/difference.ts'
import { dataPatch } from './data-patch.ts'

test('the difference of two objects has every changed field, even of names that occur twice', async () => {
  const field = fc.tuple(fc.constantFrom(...'abcde'), fc.constantFrom('1', '11', '{"a":1}', '"1,"'))
  const fields = fc.array(field, { maxLength: 3 })
  const text = (...parts: (readonly [string, string])[][]) =>
    `{${parts
      .flat()
      .map(([name, value]) => `"${name}":${value}`)
      .join()}}`
  const check = fc.property(fields, fields, fields, fields, (head, one, two, tail) => {
    const [before, after] = [text(head, one, tail), text(head, two, tail)]
    const [old, changed] = differenceOf(before, after)!
    const patched = JSON.parse(before) as Record<string, unknown>
    for (const name of old.keys()) delete patched[name]
    for (const [name, value] of changed) patched[name] = JSON.parse(value)
    expect(patched).toEqual(JSON.parse(after))
  })
  await fc.assert(check, { numRuns: 2000 })
})

test('only the fields between the common start and end of two objects are compared', () => {
  const text = (n: number) => `{"a":1,"b":${n},"c":3}`
  expect(differenceOf(text(1), text(22))).toEqual([new Map([['b', '1']]), new Map([['b', '22']])])
})

test.each([
  [4, '/a/a/a/a', '2'],
  [5, '/a/a/a/a', '{"a":2}'],
])('a change %d objects deep replaces %s', (levels, pointer, value) => {
  const text = (n: number) =>
    `{"filler":"${'x'.repeat(300)}","a":${'{"a":'.repeat(levels - 1)}${n}${'}'.repeat(levels)}`
  expect(dataPatch('', text(1), text(2))).toEqual([
    `{"op":"replace","path":"${pointer}","value":${value}}`,
  ])
})

test('a patch that would be longer than the data replaces it', () => {
  const text = (n: number) => `{${Array.from({ length: 50 }, (_, at) => `"${at}":${n}`).join()}}`
  expect(dataPatch('', text(1), text(2))).toEqual([`{"op":"replace","path":"","value":${text(2)}}`])
})
