/** A device with a large storage is opened again and again. An entry that it has not loaded must never seem missing. */
import { test } from 'vitest'
import { firstSeed, runCount } from '../support/tiers.ts'
import { play } from './starts/program.ts'

const SEEDS = Array.from(
  { length: runCount(1, { long: 9, soak: 300 }) },
  (_, at) => firstSeed() + at,
)

// Only the large storages have several entries in most buckets of the hash trees.
test.for(SEEDS)('after each start, a device answers as its node did: seed %i', (seed) =>
  play({ seed, shelfSize: seed % 25 === 0 ? 1500 : 50, isEncrypted: seed % 4 === 0 }, 12),
)
