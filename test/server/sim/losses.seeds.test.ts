import { expect, test } from 'vitest'
import { simulate } from '../../../src/sim/scenario.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { lossesScenario } from './losses.ts'

const seeds = Array.from(
  { length: runCount(2, { long: 4, soak: 300 }) },
  (_, at) => firstSeed() + at,
)

test.for(seeds)(
  'a lost call returns whole or is reported, and runs once, seed %i',
  async (seed) => {
    const trace: string[] = []
    const { violation } = await simulate(lossesScenario(), seed, (line) => void trace.push(line))
    const story = trace.filter((line) => !/ (got|sent|has) |timer|disk write/.test(line))
    expect(violation, story.join('\n')).toBeUndefined()
  },
)
