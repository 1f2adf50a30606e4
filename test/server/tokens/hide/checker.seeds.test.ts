import { test } from 'vitest'
import { firstSeed, runCount } from '../../../support/tiers.ts'
import { expectSameForTechnician } from './history.ts'

const seeds = Array.from({ length: runCount(1, { long: 4, soak: 300 }) }, (_, n) => firstSeed() + n)

test.each(seeds)(
  'hidden values change nothing that a restricted user receives, and that user changes none (seed %i)',
  async (seed) =>
    void (await expectSameForTechnician(seed, () => ({ triesAllWays: seed % 10 === 3 }))),
)
