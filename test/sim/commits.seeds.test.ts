import { expect, test } from 'vitest'
import { commitScenario } from '../../src/sim/commits.ts'
import { failures, RUNS } from './seeds.ts'

test(
  'what a commit level answered is where it said, and outlives a minority of the disks',
  { timeout: 300_000 },
  async () => {
    expect(await failures(commitScenario(), RUNS)).toEqual([])
  },
)
