import { test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { playTotals } from './model.ts'

const seeds = Array.from(
  { length: runCount(2, { long: 8, soak: 100 }) },
  (_, at) => firstSeed() + at,
)

test.each(seeds)('each watched total ends equal to a count, with seed %i', (seed) =>
  playTotals(seed, async (options) => [await runningNode(options)]),
)
