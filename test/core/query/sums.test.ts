import { expect, test } from 'vitest'
import { Sums } from '../../../src/core/query/sums.ts'
import { Random } from '../../../src/sim/random.ts'

/** Each amount below is a whole number of these units, so bigints add them exactly. */
const UNITS = 2 ** 120

test('a sum is the exact one, rounded once, after any additions and subtractions', () => {
  const random = new Random(1)
  const makeAmount = () =>
    random.pick([1, -1]) * random.pick([1, 3, 0.1, random.next()]) * 2 ** random.within([-20, 60])
  for (let run = 0; run < 300; run++) {
    const sums = new Sums()
    const amounts: number[] = []
    for (let step = 0; step < 30; step++) {
      if (amounts.length > 0 && random.chance(0.4))
        sums.add(amounts.splice(random.below(amounts.length), 1), -1)
      else sums.add([amounts[amounts.push(makeAmount()) - 1]!])
      const exact = amounts.reduce((sum, amount) => sum + BigInt(amount * UNITS), 0n)
      expect(sums.round(0)).toBe(Number(exact) / UNITS)
    }
  }
})

test('the smallest part decides a tie', () => {
  const sums = new Sums()
  for (const amount of [2 ** 53, 1, 2 ** -60]) sums.add([amount])
  expect(sums.round(0)).toBe(2 ** 53 + 2)
})
