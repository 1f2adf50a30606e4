import { expect, test } from 'vitest'
import { firstSeed, runCount } from '../support/tiers.ts'
import { runDeploys } from './sim/deploys.ts'

const runs = runCount(2, { long: 6, soak: 200 })
const first = firstSeed()

test(
  'planned operations neither run a key twice nor leave it idle',
  { timeout: 180_000 + runs * 10_000 },
  async () => {
    for (let seed = first; seed < first + runs; seed++) {
      const { violations, operations, calls } = await runDeploys(seed)
      const replay = `TEST_SEED=${seed} TEST_RUNS=1 npx vitest run test/cluster/deploys`
      expect(violations, replay).toEqual([])
      expect(Math.min(operations.length, calls), replay).toBeGreaterThan(0)
    }
  },
)
