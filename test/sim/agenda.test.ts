import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Agenda } from '../../src/sim/agenda.ts'

const step = fc.tuple(fc.constantFrom('add', 'add', 'add', 'cancel', 'take'), fc.nat(20))

test('an agenda gives its items by time and then by creation, without the cancelled ones', async () => {
  await fc.assert(
    fc.property(fc.array(step, { size: 'medium' }), (steps) => {
      const [agenda, cancels] = [new Agenda<number>(), [] as (() => void)[]]
      let sorted: { timeMs: number; item: number }[] = []
      for (const [kind, number] of steps) {
        if (kind === 'add') {
          sorted.push({ timeMs: number, item: cancels.length })
          sorted.sort((a, b) => a.timeMs - b.timeMs)
          cancels.push(agenda.add(number, cancels.length))
        } else if (kind === 'cancel') {
          cancels[number]?.()
          sorted = sorted.filter(({ item }) => item !== number)
        } else {
          const isDue = sorted.length > 0 && sorted[0]!.timeMs <= number
          expect(agenda.take(number)).toEqual(isDue ? sorted.shift() : undefined)
        }
        expect(agenda.size).toBe(sorted.length)
      }
    }),
  )
})
