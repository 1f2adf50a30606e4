import { expect, test } from 'vitest'
import { tasksScenario } from '../../../../src/sim/tasks/scenario.ts'
import { failures } from '../../../sim/seeds.ts'
import { runCount } from '../../../support/tiers.ts'

test('a due task runs under one key and commits once, or is reported; a cancelled one never runs', async () => {
  expect(await failures(tasksScenario(), runCount(1, { long: 4, soak: 300 }))).toEqual([])
})
