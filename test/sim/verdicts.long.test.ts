import { expect, test } from 'vitest'
import { simulate } from '../../src/sim/scenario.ts'
import { scenes } from '../../src/sim/scenarios.ts'
import { played } from '../../src/sim/scene.ts'

/** Seeds whose runs are short in most scenes. */
const [SEED, OTHER_SEED] = [7, 11]

test.each(scenes)(
  'a seed of $name gives the same trace each time',
  { timeout: 300_000 },
  async (scene) => {
    const scenario = played(scene)
    const lines: string[][] = [[], []]
    const first = await simulate(scenario, SEED, (line) => lines[0]!.push(line))
    const again = await simulate(scenario, SEED, (line) => lines[1]!.push(line))
    expect(lines[1]).toEqual(lines[0])
    expect(again).toEqual(first)
    expect(first.violation).toBeUndefined()
  },
)

test('another seed gives another trace', async () => {
  const scenario = played(scenes[0]!)
  const [one, other] = [await simulate(scenario, SEED), await simulate(scenario, OTHER_SEED)]
  expect(other.trace).not.toBe(one.trace)
})
