import { expect, test } from 'vitest'
import { deletionScenarios } from '../../src/sim/deletion.ts'
import { simulate } from '../../src/sim/scenario.ts'
import { FIRST_SEED } from './seeds.ts'

test.each(deletionScenarios())('$name: $summary', async (scenario) => {
  for (const seed of [1, FIRST_SEED]) {
    const { violation } = await simulate(scenario, seed)
    expect(violation, `npm run sim -- --scenario ${scenario.name} --seed ${seed}`).toBe(undefined)
  }
})
