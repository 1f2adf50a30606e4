import { expect, test } from 'vitest'
import { simulate } from '../../../src/sim/scenario.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { firesScenario } from './fires.ts'

const seeds = Array.from(
  { length: runCount(1, { long: 9, soak: 300 }) },
  (_, at) => firstSeed() + at,
)

test.for(seeds)(
  'a restore alone reopens a node that has lost its machine, seed %i',
  async (seed) => {
    const trace: string[] = []
    const scenario = firesScenario(seed % 3 === 0 ? 'all' : 'actions')
    const { violation } = await simulate(scenario, seed, (line) => void trace.push(line))
    const story = trace.filter((line) => !/ (got|sent|has) |timer/.test(line))
    expect(violation, story.join('\n')).toBeUndefined()
  },
)
