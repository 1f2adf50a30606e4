import { test } from 'vitest'
import { playTotals } from '../../client/totals/model.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { serverOn } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()
const seeds = Array.from({ length: runCount(2, { soak: 20 }) }, (_, at) => firstSeed() + at)

test.each(seeds)('watched totals follow the writes of both servers, with seed %i', (seed) =>
  playTotals(seed, async (options) => {
    const name = newName()
    const start = () => serverOn(postgres.url, { name }, options)
    return [await start(), await start()]
  }),
)
