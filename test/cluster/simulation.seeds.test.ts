import { expect, test } from 'vitest'
import { runClusterScenario } from './sim/scenario.ts'

/** `SIM_RUNS=2000 npx vitest run test/cluster/simulation` runs many; `SIM_SEED=42 SIM_RUNS=1 …` replays one. */
const runs = Number(process.env['SIM_RUNS'] ?? 8)
const firstSeed = Number(process.env['SIM_SEED'] ?? 1)

const LIMIT_MS = 180_000 + runs * 10_000

test(
  'the cluster keeps its promises under trouble, in many worlds',
  { timeout: LIMIT_MS },
  async () => {
    console.log(`${runs} worlds: seeds ${firstSeed} to ${firstSeed + runs - 1}`)
    let [deaths, failovers] = [0, 0]
    for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
      const outcome = await runClusterScenario(seed)
      const replay = `SIM_SEED=${seed} SIM_RUNS=1 npx vitest run test/cluster/simulation`
      expect(outcome.violations, replay).toEqual([])
      deaths += outcome.deaths
      failovers += outcome.failovers
    }
    console.log(`${deaths} deaths told, ${failovers} failovers of the registry`)
  },
)
