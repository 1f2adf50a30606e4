import { expect, test } from 'vitest'
import { laterScenario } from '../../src/sim/later.ts'
import { override } from '../../src/sim/override.ts'
import { LocalStore } from '../../src/store/local.ts'
import { runCount } from '../support/tiers.ts'
import { expectFoundOut, failures } from './seeds.ts'

const RUNS = runCount(4, { long: 10, soak: 20 })

test('of two writes further apart than clocks may drift the later one stands, after a restart while disconnected', async () => {
  expect(await failures(laterScenario(), RUNS)).toEqual([])
})

test('a node that leaves what it timestamped by a wrong clock is detected', () =>
  expectFoundOut(
    laterScenario({
      open: async (...given) =>
        override(await LocalStore.open(...given), { restamp: () => Promise.resolve(0) }),
    }),
    'later',
  ))
