/** A device with a large storage is opened again and again. An entry that it has not loaded must never seem missing. */
import { test } from 'vitest'
import { firstSeed, runCount } from '../support/tiers.ts'
import { play } from './starts/program.ts'

const SEEDS = Array.from(
  { length: runCount(1, { long: 7, soak: 300 }) },
  (_, at) => firstSeed() + at,
)

test.for(SEEDS)('after each start, a device answers as its node did: seed %i', (seed) => {
  // Only a large storage has several entries in most buckets of the hash trees.
  const shelfSize = seed % 25 === 0 ? 1500 : 50
  // The first seed is that of the short tier.
  const starts = seed === 1 ? 3 : 12
  return play({ seed, shelfSize, isEncrypted: seed % 4 === 0 }, starts)
})
