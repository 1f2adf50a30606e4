import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { isForGo } from '../../../src/features/pivot/protocol/wire.ts'

test.each([
  ['308 digits', '9'.repeat(308), true],
  ['309 digits within the range', `1${'0'.repeat(308)}`, true],
  ['309 digits beyond the range', '9'.repeat(309), false],
  ['309 digits behind other numbers', `[${'1'.repeat(300)},${'9'.repeat(309)},1]`, false],
  ['400 digits after other numbers', `[1,-2,{"n":-${'9'.repeat(400)}}]`, false],
  ['400 digits as text', `"${'9'.repeat(400)}"`, true],
  ['a large exponent', '[1E+309]', false],
])('Go nodes get only numbers that fit a float64: %s', (_, data, fits) => {
  expect(isForGo({ path: 'users/a', created: 1n, updated: 0n, origin: '', data })).toBe(fits)
})

test('a number fits exactly if JSON.parse finds it finite, however deep it lies', async () => {
  const fits = (data: string) => isForGo({ path: 'a', created: 1n, updated: 0n, origin: '', data })
  const number = fc
    .tuple(
      fc.constantFrom('', '-'),
      fc.constantFrom('0', '1', '2', '999999999', '1000000000', '9'.repeat(210), '9'.repeat(309)),
      fc.constantFrom('', '.5', `.${'0'.repeat(400)}1`),
      fc.constantFrom('', 'e99', 'e100', 'E+299', 'e300', 'e308', 'e0309', 'e-999', 'e1000'),
    )
    .map((parts) => parts.join(''))
  await fc.assert(
    fc.property(fc.array(number, { maxLength: 2 }), (numbers) => {
      const data = `{"\\"1e999":[${numbers.join(' ,')}],"b":"1e999"}`
      expect(fits(data)).toBe(numbers.every((text) => Number.isFinite(Number(text))))
    }),
    { numRuns: 2000 },
  )
  expect(fits(`${'['.repeat(100_000)}1e999${']'.repeat(100_000)}`)).toBe(false)
})

test.each(['1e999', '9'.repeat(309)])(
  'a number that overflows is found at each cut of a long text',
  (number) => {
    for (let before = 32_440; before < 32_780; before++) {
      const fits = (last: string) => {
        const data = `["a",${' '.repeat(before % 2)}${'1,'.repeat(before >> 1)}${last}]`
        return isForGo({ path: 'a', created: 1n, updated: 0n, origin: '', data })
      }
      expect([fits(number), fits(`"${number}"`)]).toEqual([false, true])
    }
  },
)
