import { expect, test } from 'vitest'
import { runDeploys } from './sim/deploys.ts'

const runs = Number(process.env['SIM_RUNS'] ?? 6)
const firstSeed = Number(process.env['SIM_SEED'] ?? 1)

test(
  'planned operations neither run a key twice nor leave it idle',
  { timeout: 180_000 + runs * 10_000 },
  async () => {
    for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
      const { violations, operations, calls } = await runDeploys(seed)
      const replay = `SIM_SEED=${seed} SIM_RUNS=1 npx vitest run test/cluster/deploys`
      expect(violations, replay).toEqual([])
      expect(Math.min(operations.length, calls), replay).toBeGreaterThan(0)
    }
  },
)
