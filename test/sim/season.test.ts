import { expect, test } from 'vitest'
import { replaced } from '../../sim/canary.ts'
import { seasonScenario } from '../../sim/season.ts'
import type { Write } from '../../src/store/store.ts'
import { expectFoundOut, failures, RUNS } from './seeds.ts'

test('after a season the stock equals deliveries less sales', { timeout: 900_000 }, async () => {
  expect(await failures(seasonScenario('small-season', { shops: 4 }), 3 * RUNS)).toEqual([])
})

test('stores that write sums whole are found out', async () => {
  const open = replaced({
    write: (store, writes: readonly Write[]) =>
      store.write(writes.map(({ edit: _, ...write }) => write)),
  })
  await expectFoundOut(seasonScenario('small-season', { shops: 4, open }), 'count')
})
