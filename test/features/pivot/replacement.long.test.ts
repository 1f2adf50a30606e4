import { expect, test } from 'vitest'
import { replacementScenario } from '../../../src/sim/replacement/scenario.ts'
import { failures, STORY_RUNS } from '../../sim/seeds.ts'

const LONG = { timeout: 900_000 }

test('a fleet of Go nodes is replaced while all write, and loses nothing', LONG, async () => {
  expect(await failures(replacementScenario(), 8 * STORY_RUNS)).toEqual([])
})
