import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { covers, EVERYTHING, sharedKeys } from '../../src/core/path.ts'
import { isCovered } from '../../src/core/patterns.ts'

const segment = fc.constantFrom('a', 'ab', 'a!', 'b', '*', 'a*', 'ab*')
const glob = fc.array(segment, { minLength: 1, maxLength: 3 }).map((parts) => parts.join('/'))
const pattern = fc.oneof(
  { weight: 80, arbitrary: glob },
  { weight: 20, arbitrary: glob.map((each) => `${each}/**`) },
  { weight: 1, arbitrary: fc.constant(EVERYTHING) },
)
const patterns = fc.array(pattern, { minLength: 6, maxLength: 20 })

test('a lookup among many patterns equals a test of each', async () => {
  const property = fc.property(patterns, patterns, (inners, wider) => {
    for (const inner of inners)
      expect(isCovered(inner, wider)).toBe(wider.some((outer) => covers(outer, inner)))
  })
  await fc.assert(property)
})

test('shared keys leave out just those that another covers', async () => {
  const property = fc.property(patterns, (keys) => {
    const widest = keys.filter((key) => !keys.some((other) => other !== key && covers(other, key)))
    expect(sharedKeys(keys, [EVERYTHING])).toEqual([...new Set(widest)].sort())
  })
  await fc.assert(property)
})
