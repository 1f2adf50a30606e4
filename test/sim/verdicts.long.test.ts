import { expect, test } from 'vitest'
import { simulate } from '../../src/sim/scenario.ts'
import { scenes } from '../../src/sim/scenarios.ts'
import { played } from '../../src/sim/scene.ts'

/** Clusters that are soon done in most scenes: each seed runs whole here, with its trace. */
const [SEED, OTHER_SEED] = [7, 11]

test.each(scenes)(
  'one seed of $name has one outcome, event by event; another seed has another',
  { timeout: 300_000 },
  async (scene) => {
    const scenario = played(scene)
    const lines: string[][] = [[], [], []]
    const first = await simulate(scenario, SEED, (line) => lines[0]!.push(line))
    const again = await simulate(scenario, SEED, (line) => lines[1]!.push(line))
    const other = await simulate(scenario, OTHER_SEED, (line) => lines[2]!.push(line))
    expect(lines[1]).toEqual(lines[0])
    expect(again).toEqual(first)
    expect(other.trace).not.toBe(first.trace)
    expect([first.violation, other.violation]).toEqual([undefined, undefined])
  },
)
