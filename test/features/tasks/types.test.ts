import { expect, expectTypeOf, test } from 'vitest'
import { defineTask } from '../../../src/index.ts'

interface Paths {
  'orders/*': { cents: number; isPaid?: boolean }
  'charges/*': { dueAt: number; order: string }
}

test('defineTask checks the data, the outcome and the writes of a task', () => {
  const charge = defineTask<Paths, 'charges/*'>()({
    effect: async (_read, { order }) => ({ isPaid: order !== '' }),
    run(_read, { order }, { outcome, path }) {
      expectTypeOf(outcome).toEqualTypeOf<{ isPaid: boolean }>()
      return [
        { op: 'patch', path: `orders/${order}`, data: outcome },
        { op: 'set', path, data: { dueAt: 0, order } },
      ]
    },
  })
  expect(Object.keys(charge)).toEqual(['effect', 'run'])
  defineTask<Paths>()({
    cron: '0 2 * * *',
    timeZone: 'UTC',
    // @ts-expect-error -- an order has no such field
    run: () => [{ op: 'patch', path: 'orders/1', data: { paid: true } }],
  })
})
