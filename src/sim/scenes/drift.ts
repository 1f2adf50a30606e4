import { DEFAULT_MAX_CLOCK_DRIFT_MS } from '../../core/hlc.ts'
import type { Cluster } from '../cluster.ts'
import { TOPOLOGIES } from '../layout.ts'
import { HOUR_MS, randomPlan, RARE_COLLECTIONS_MS, RARE_REPAIRS_MS } from '../plans.ts'
import type { Scene } from '../scene.ts'

/** Range of the duration of a clock error, in milliseconds. */
const WRONG_MS: readonly [number, number] = [50, 3000]

const ROUNDS = 4

/** Scenario: wall clocks are off by more than the allowed drift, jump, and are corrected again. */
export const drift: Scene = {
  name: 'drift',
  summary: 'clocks off by more than the allowed drift, jumping, and put right again',
  plan: (random) => {
    const plan = randomPlan(random, random.pick(TOPOLOGIES))
    const wrong = random.below(plan.size)
    const offsetMs = beyondDrift(random.within([-1, 1]))
    return {
      ...plan,
      clockOffsetMs: (i) => (i === wrong ? offsetMs : 0),
      repairIntervalMs: RARE_REPAIRS_MS,
      collectIntervalMs: random.pick(RARE_COLLECTIONS_MS),
    }
  },
  begin: (cluster) => ({ storm: () => jump(cluster) }),
}

/**
 * Maps a random number from -1 to 1 to a clock offset of the same sign. The offset exceeds the allowed clock drift, and
 * is at most an hour. Small offsets are likelier, since large ones make the simulation run long.
 */
function beyondDrift(share: number): number {
  const most = HOUR_MS / DEFAULT_MAX_CLOCK_DRIFT_MS
  return Math.sign(share) * DEFAULT_MAX_CLOCK_DRIFT_MS * most ** Math.abs(share)
}

/** Makes random clocks jump during the workload, and corrects most of them again. */
async function jump({ world, nodes }: Cluster): Promise<void> {
  const { random } = world
  for (let round = 0; round < ROUNDS; round++) {
    const { clock } = random.pick(nodes).plan
    clock.step(beyondDrift(random.within([-1, 1])))
    await world.run(random.within(WRONG_MS))
    if (random.chance(0.7)) clock.set()
    await world.run(random.within(WRONG_MS))
  }
}
