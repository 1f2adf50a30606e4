import { DEFAULT_MAX_CLOCK_DRIFT_MS } from '../core/hlc.ts'
import { Cluster, type ClusterPlan } from './cluster.ts'
import type { Node } from './node.ts'
import { HOUR_MS } from './plans.ts'
import type { Scenario } from './scenario.ts'
import { withTokens } from './scenes/permissions.ts'
import { converge, stopAll } from './settle.ts'
import { Device } from './tills/device.ts'
import type { World } from './world.ts'

/** Time for the nodes to link and measure each other's clocks. */
const LINKED_MS = 60_000

/** Time limit for a restarted node to begin serving requests, and for a write to complete. */
const ANSWER_MS = 5000

/** The number of writes during the simulated network partition. */
const WRITES = 6

const PATHS = ['articles/a', 'articles/b', 'articles/c']
const WAITING = 'articles/waiting'
const STOCK = 'stock/lamp'

/**
 * Simulates a partition between a leader and a node with a wrong clock. Both write the same paths. The node restarts
 * several times, and its clock may be corrected. After the partition, the last write in real time must win at each
 * path. A till makes some of the node's writes. It also sells, connected or not, and each sale must count once.
 */
async function play(world: World, base: Partial<ClusterPlan>): Promise<void> {
  const { random } = world
  const offMs = random.pick([-1, 1]) * random.within([2 * DEFAULT_MAX_CLOCK_DRIFT_MS, HOUR_MS])
  const clockOffsetMs = (node: number): number => (node === 0 ? 0 : offMs)
  const enrolled = random.chance(0.5) && { build: () => withTokens() }
  const cluster = new Cluster(world, {
    topology: 'star',
    size: 2,
    clockOffsetMs,
    ...enrolled,
    ...base,
  })
  const [leader, node] = cluster.nodes as [Node, Node]
  cluster.start()
  const till = new Device(world, node, ['articles/*', 'stock/*'])
  await world.run(LINKED_MS)
  const last = new Map<string, string>()
  const write = async (writer: Node | Device, path: string): Promise<void> => {
    const data = `{"atMs":${Math.floor(world.nowMs)}}`
    if (writer instanceof Device) {
      if (path !== WAITING) await till.deliver()
      await till.finish(till.client.set(path, JSON.parse(data)))
    } else await put(world, writer, path, data)
    last.set(path, data)
    await world.run(DEFAULT_MAX_CLOCK_DRIFT_MS + random.within([2000, 60_000]))
  }
  const sell = async (n: number): Promise<void> => {
    if (random.chance(0.4)) till.network.cut(Infinity)
    const path = `sales/${n}`
    await till.finish(
      till.client.batch([
        { op: 'set', path, data: n },
        { op: 'add', path: STOCK, data: { sold: 1 } },
      ]),
    )
    last.set(path, `${n}`).set(STOCK, `{"sold":${n + 1}}`)
  }
  await put(world, leader, STOCK, '{"sold":0}')
  for (const path of PATHS.slice(0, 2)) await write(leader, path)
  cluster.isolate(node)
  const restarts = new Set([0, random.below(WRITES), random.below(WRITES)])
  for (let n = 0; n < WRITES; n++) {
    if (restarts.has(n)) await restart(world, node)
    if (random.chance(0.2)) node.plan.clock.step(random.within([-HOUR_MS, HOUR_MS]))
    await write(random.pick([leader, leader, node, till, till]), random.pick(PATHS))
    await sell(n)
  }
  // One write waits on the till through the correction, before or after one of the node.
  await till.deliver()
  till.network.cut(Infinity)
  for (const writer of random.chance(0.5) ? [till, node] : [node, till])
    await write(writer, WAITING)
  cluster.isolate(node, false)
  await world.run(LINKED_MS)
  await till.deliver()
  till.stop()
  await converge(cluster)
  for (const { name, disk } of cluster.nodes) {
    for (const [path, data] of last) {
      const stored = disk.shown(path)?.data
      if (stored !== data) world.fail('later', `${name} shows ${stored} at ${path}, not ${data}`)
    }
  }
  await world.run(0)
  await stopAll(cluster)
}

async function put(world: World, node: Node, path: string, data: string): Promise<void> {
  let isDone = false
  node.write([{ path, decide: () => data }], () => (isDone = true))
  if (!(await world.runUntil(() => isDone, ANSWER_MS))) world.fail('latency', `${path} hangs`)
}

async function restart(world: World, node: Node): Promise<void> {
  const { random } = world
  node.crash(random.chance(0.5))
  await world.run(random.within([0, 2 * DEFAULT_MAX_CLOCK_DRIFT_MS]))
  node.start()
  await world.runUntil(() => node.serving, ANSWER_MS)
}

/**
 * Creates the scenario that checks write order under wrong clocks. A test can inject a defect
 * through `base`.
 */
export function laterScenario(base: Partial<ClusterPlan> = {}): Scenario {
  return {
    name: 'later',
    summary: 'a wrong clock, restarts while cut off: of two writes far apart the later one stands',
    run: (world) => play(world, base),
  }
}
