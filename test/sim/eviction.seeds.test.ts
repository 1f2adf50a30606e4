import { expect, test } from 'vitest'
import { evictionScenario } from '../../src/sim/eviction.ts'
import { failures, RUNS } from './seeds.ts'

test('shops evict only old sales that the office has, and a restore to before them is reported', async () => {
  expect(await failures(evictionScenario(), RUNS)).toEqual([])
})
