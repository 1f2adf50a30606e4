/** A device with a large storage is opened again and again. An entry that it has not loaded must never seem missing. */
import { test } from 'vitest'
import { firstSeed, runCount } from '../support/tiers.ts'
import { play } from './starts/program.ts'

const SEEDS = Array.from(
  { length: runCount(1, { long: 9, soak: 300 }) },
  (_, at) => firstSeed() + at,
)

test.for(SEEDS)('after each start, a device answers as its node did: seed %i', (seed) =>
  play({ seed, starts: 12, isEncrypted: seed % 4 === 0 }),
)
