import { expect, test } from 'vitest'
import { rolloutScenario } from '../../sim/rollout.ts'
import { expectFoundOut, failures, RUNS } from './seeds.ts'

const LONG = { timeout: 900_000 }

test('a rollout to 43 shops is right within 30 s, and never early', LONG, async () => {
  expect(await failures(rolloutScenario(), RUNS)).toEqual([])
})

test('programs that name no version are found out', LONG, async () => {
  await expectFoundOut(rolloutScenario(true), 'rollout-early')
})
