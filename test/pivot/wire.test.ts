import { expect, test } from 'vitest'
import { isForGo } from '../../src/features/pivot/protocol/wire.ts'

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
