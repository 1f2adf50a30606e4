import { expect, test } from 'vitest'
import { seasonScenario } from '../../src/sim/season.ts'
import { releasedCode } from './releases.ts'
import { failures, STORY_RUNS } from './seeds.ts'

const SEASON = seasonScenario('season', { shops: 40 })

test('after a season the stock equals deliveries less sales', { timeout: 900_000 }, async () => {
  expect(await failures(SEASON, STORY_RUNS)).toEqual([])
  expect(await failures(seasonScenario('small-season', { shops: 4 }), 3 * STORY_RUNS)).toEqual([])
})

test(
  'after a season with stocktakes, imports and second deliveries the stock is right to the piece',
  { timeout: 900_000 },
  async () => {
    expect(
      await failures(seasonScenario('stocktakes', { shops: 6, takesStock: true }), STORY_RUNS),
    ).toEqual([])
  },
)

test('so it is if shops of 0.9.0 are upgraded on the way', { timeout: 900_000 }, async () => {
  const plan = { shops: 6, takesStock: true, release: await releasedCode() }
  expect(await failures(seasonScenario('upgrades', plan), STORY_RUNS)).toEqual([])
})
