import { expect, onTestFinished, test, vi } from 'vitest'
import { replaced } from '../../sim/canary.ts'
import { seasonScenario } from '../../sim/season.ts'
import { PeerLedger } from '../../src/store/epochs/peer-ledger.ts'
import type { Write } from '../../src/store/store.ts'
import { expectFoundOut, failures, RUNS } from './seeds.ts'

const SEASON = seasonScenario('season', { shops: 40 })

test('after a season the stock equals deliveries less sales', { timeout: 900_000 }, async () => {
  expect(await failures(SEASON, RUNS)).toEqual([])
  expect(await failures(seasonScenario('small-season', { shops: 4 }), 3 * RUNS)).toEqual([])
})

test('stores that write sums whole are found out', { timeout: 900_000 }, async () => {
  const open = replaced({
    write: (store, writes: readonly Write[]) =>
      store.write(writes.map(({ edit: _, ...write }) => write)),
  })
  await expectFoundOut(seasonScenario('season', { shops: 40, open }), 'count')
})

test(
  'stores that trust their tally after a start are found out',
  { timeout: 900_000 },
  async () => {
    const scope = vi
      .spyOn(PeerLedger.prototype, 'tallyScope')
      .mockImplementation(({ epoch }) => epoch)
    onTestFinished(() => scope.mockRestore())
    await expectFoundOut(SEASON, 'count')
  },
)
