import { expect, test } from 'vitest'
import { restoresScenario } from '../../src/sim/restores/scenario.ts'
import { failures, RUNS } from './seeds.ts'

test("after restores, rollbacks and empty disks, the status's advice recovers all that any node has", async () => {
  expect(await failures(restoresScenario(), 3 * RUNS)).toEqual([])
})
