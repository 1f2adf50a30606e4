import { expect, test } from 'vitest'
import { firstSeed, runCount } from '../support/tiers.ts'
import { runClusterScenario } from './sim/scenario.ts'

/** `TEST_RUNS=2000 npx vitest run test/cluster/simulation` runs many; `TEST_SEED=42 TEST_RUNS=1 …` replays one. */
const runs = runCount(3, { long: 8, soak: 200 })
const first = firstSeed()

const LIMIT_MS = 180_000 + runs * 10_000

test(
  'the cluster keeps its promises under trouble, in many worlds',
  { timeout: LIMIT_MS },
  async () => {
    console.log(`${runs} worlds: seeds ${first} to ${first + runs - 1}`)
    let [deaths, failovers] = [0, 0]
    for (let seed = first; seed < first + runs; seed++) {
      const outcome = await runClusterScenario(seed)
      const replay = `TEST_SEED=${seed} TEST_RUNS=1 npx vitest run test/cluster/simulation`
      expect(outcome.violations, replay).toEqual([])
      deaths += outcome.deaths
      failovers += outcome.failovers
    }
    console.log(`${deaths} deaths told, ${failovers} failovers of the registry`)
  },
)
