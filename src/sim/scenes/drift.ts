import { STEP_CHECK_MS } from '../../core/clock-step.ts'
import { timestampOf } from '../../core/entry.ts'
import { DEFAULT_MAX_CLOCK_DRIFT_MS } from '../../core/hlc.ts'
import type { Cluster } from '../cluster.ts'
import { TOPOLOGIES } from '../layout.ts'
import type { Node } from '../node.ts'
import { HOUR_MS, randomPlan, RARE_COLLECTIONS_MS, RARE_REPAIRS_MS } from '../plans.ts'
import type { Scene } from '../scene.ts'
import { Device } from '../tills/device.ts'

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
  begin: (cluster) => {
    const { world, nodes } = cluster
    const node = world.random.pick(nodes)
    const till = new Device(world, node)
    return {
      storm: () => jump(cluster, till),
      mend: async () => {
        await till.deliver()
        await checkTime(cluster, node, till)
        till.stop()
      },
    }
  },
}

/**
 * Maps a random number from -1 to 1 to a clock offset of the same sign. The offset exceeds the allowed clock drift, and
 * is at most an hour. Small offsets are likelier, since large ones make the simulation run long.
 */
function beyondDrift(share: number): number {
  const most = HOUR_MS / DEFAULT_MAX_CLOCK_DRIFT_MS
  return Math.sign(share) * DEFAULT_MAX_CLOCK_DRIFT_MS * most ** Math.abs(share)
}

/** Makes random clocks jump during the workload, and corrects most of them again. A till sells meanwhile. */
async function jump({ world, nodes }: Cluster, till: Device): Promise<void> {
  const { random } = world
  for (let round = 0; round < ROUNDS; round++) {
    const { clock } = random.pick(nodes).plan
    clock.step(beyondDrift(random.within([-1, 1])))
    await world.run(random.within(WRONG_MS))
    if (random.chance(0.3)) till.network.cut(random.within(WRONG_MS))
    void till.client.set(`sales/${round}`, round)
    if (random.chance(0.7)) clock.set()
    await world.run(random.within(WRONG_MS))
  }
}

/** Checks that the till follows a step of its node's time. */
async function checkTime({ world, nodes }: Cluster, node: Node, till: Device): Promise<void> {
  for (const { plan } of nodes) plan.clock.step(2 * DEFAULT_MAX_CLOCK_DRIFT_MS)
  await till.deliver()
  // A follower's time steps again when it measures its leader's, and the till can't know of that at once.
  const times = [node.store.time()]
  await world.run(2 * STEP_CHECK_MS)
  times.push(node.store.time())
  await till.finish(till.client.set('sales/last', 0))
  await till.deliver()
  times.push(node.store.time())
  const sale = node.disk.record('sales/last')?.entry
  const lagMs = (time: bigint) => Number(time - timestampOf(sale!)) / 1e6
  if (!sale || Math.min(...times.map(lagMs)) > DEFAULT_MAX_CLOCK_DRIFT_MS)
    world.fail('later', `the till of ${node.name} dates its sales by an outdated time`)
}
