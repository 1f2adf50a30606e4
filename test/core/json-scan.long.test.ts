import { spawnSync } from 'node:child_process'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { scanData, scanEntry, scanJson, scanRequest } from '../../src/core/json-scan.ts'

function isTaken(check: (text: string) => unknown, text: string): boolean {
  try {
    check(text)
    return true
  } catch {
    return false
  }
}

test('a scan takes the very texts that JSON.parse takes', async () => {
  const texts = fc.oneof(
    fc.string({ unit: fc.constantFrom(...'{}[]",:\\ \n\t01.-+eEutrflasn\u0001é') }),
    fc.json(),
    fc.json().map((text) => JSON.stringify(JSON.parse(text), undefined, 2)),
    // One character is lost, or another one comes in.
    fc
      .tuple(fc.json(), fc.nat(), fc.constantFrom('', '"', ',', '}', ']', '0', ' '))
      .map(([text, at, char]) => {
        const place = at % text.length
        return text.slice(0, place) + char + text.slice(place + 1)
      }),
  )
  await fc.assert(
    fc.property(texts, (text) => {
      expect(isTaken(scanJson, text)).toBe(isTaken(JSON.parse, text))
    }),
    { numRuns: 5000 },
  )
})

test.each([
  ['fields', 100_000, (count: number) => `{${'"a":1,'.repeat(count - 1)}"a":1}`],
  ['elements', 500_000, (count: number) => `[${'1,'.repeat(count - 1)}1]`],
  ['characters in the name of a field', 16_000, (count: number) => `{"${'n'.repeat(count)}":1}`],
  ['levels', 128, (count: number) => `${'{"a":'.repeat(count)}1${'}'.repeat(count)}`],
])('data has at most so many %s: %d', (what, most, dataOf) => {
  scanData(dataOf(most))
  expect(() => scanData(dataOf(most + 1))).toThrow(`more than ${most} ${what}`)
  scanJson(dataOf(most + 1))
})

test('a request may have many parts in its data, and nowhere else', () => {
  const many = `[${'1,'.repeat(50_000)}1]`
  scanRequest(`{ "op": "set", "data": ${many}, "path": "a" }`)
  scanRequest(`[{"data":${many}},{"data":{"a":${many}}}]`)
  const refused = [
    many,
    `{"data":1,"op":${many}}`,
    `{"op":{"data":${many}}}`,
    `[{"data":1},${many}]`,
  ]
  for (const text of refused) expect(() => scanRequest(text)).toThrow('besides its data')
})

test('a request has 50,000 parts besides its data, and nests four levels deeper than data', () => {
  const parts = (count: number) => `[${'1,'.repeat(count - 1)}1]`
  const levels = (count: number) => '['.repeat(count) + ']'.repeat(count)
  const texts = [parts(50_000), parts(50_001), levels(132), levels(133)]
  expect(texts.map((text) => isTaken(scanRequest, text))).toEqual([true, false, true, false])
  expect(texts.map((text) => isTaken((json) => scanEntry(json), text))).toEqual([
    true,
    false,
    true,
    true,
  ])
  expect(() => scanRequest(parts(50_001), () => skerryError('BATCH_TOO_LARGE', 1))).toThrow(
    'a batch',
  )
})

test.each([
  ['[1,]', 'character "]" at position 3'],
  ['"a\\x"', 'character "x" at position 3'],
  ['"\\u00G0"', 'character "G" at position 5'],
  ['"\\u000`"', 'character "`" at position 6'],
  ['["\\uaFf9\\/",1E+2,-', 'end of the text at position 18'],
])('the fault of %s is reported: %s', (text, fault) => {
  expect(() => scanJson(text)).toThrow(`unexpected ${fault}`)
})

// V8 stops optimising them in a process that has compiled many regular expressions.
test('a long string is scanned although regular expressions are not optimised', () => {
  const module = new URL('../../dist/modules/core/json-scan.js', import.meta.url).href
  const program = `(await import('${module}')).scanData(JSON.stringify('x'.repeat(7_000_000)))`
  const flags = ['--no-regexp-optimization', '--input-type=module', '--eval', program]
  const { status, stderr } = spawnSync(process.execPath, flags, { encoding: 'utf8' })
  expect(status, stderr).toBe(0)
})
