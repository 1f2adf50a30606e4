import { expect, test } from 'vitest'
import { simulate } from '../../../../src/sim/scenario.ts'
import { firstSeed, runCount } from '../../../support/tiers.ts'
import { continuousScenario } from './scenario.ts'

const seeds = Array.from(
  { length: runCount(1, { long: 4, soak: 200 }) },
  (_, at) => firstSeed() + at,
)

test.for(seeds)(
  'a restore equals the data at a commit, and has all that the status claimed, seed %i',
  async (seed) => {
    const story: string[] = []
    const { violation } = await simulate(continuousScenario(), seed, (line) => {
      if (!line.endsWith('timer')) story.push(line)
    })
    expect(violation, story.slice(-40).join('\n')).toBeUndefined()
  },
)
