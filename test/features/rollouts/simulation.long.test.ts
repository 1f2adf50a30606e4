import { expect, test } from 'vitest'
import { rolloutScenario } from '../../../src/sim/rollout.ts'
import { failures, RUNS } from '../../sim/seeds.ts'

const LONG = { timeout: 900_000 }

test('a rollout to 43 shops is right within 30 s, and never early', LONG, async () => {
  expect(await failures(rolloutScenario(), RUNS)).toEqual([])
})
