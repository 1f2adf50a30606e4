import type { Cluster } from '../cluster.ts'
import type { Node } from '../node.ts'
import { CALM } from '../network.ts'
import { TOPOLOGIES } from '../layout.ts'
import { randomPlan } from '../plans.ts'
import type { Scene } from '../scene.ts'
import { converge } from '../settle.ts'
import { Workload } from '../workload.ts'

/** Time for a cloned node to contact all its peers, and for broken links to time out. */
const ASKED_MS = 60_000

/** Range of the workload's duration before and after a node is cloned. */
const APART_MS: readonly [number, number] = [0, 3000]

/**
 * Scenario: a copy of a node's disk is started as a second node, which its peers must refuse while
 * the original runs.
 */
export const clone: Scene = {
  name: 'clone',
  summary:
    'a data directory is started twice: the newcomer is refused; then either of them goes on',
  plan: (random) => randomPlan(random, random.pick(TOPOLOGIES)),
  begin: (cluster) => ({ calm: () => cloneOne(cluster) }),
}

async function cloneOne(cluster: Cluster): Promise<void> {
  const { world, network } = cluster
  const { random } = world
  const { options } = network
  network.options = CALM
  await work(cluster)
  await converge(cluster)
  const original = random.pick(cluster.nodes)
  const twin = cluster.clone(original)
  await work(cluster)
  twin.start()
  await world.run(ASKED_MS)
  expectRefused(cluster, twin)
  await write(cluster, twin)
  if (random.chance(0.5)) await takePlace(cluster, original, twin)
  // Discard the clone, with the writes that only it had.
  twin.crash(false)
  twin.lose(() => twin.disk.wipe())
  original.start()
  await converge(cluster)
  network.options = options
}

/** Checks that all peers have refused the clone while the original node is running. */
function expectRefused({ world }: Cluster, twin: Node): void {
  const { links = [], waiting = [] } = twin.status ?? {}
  const open = links.filter((link) => link.open)
  if (open.length > 0) world.fail('clones', `${twin.name} was let in by ${open[0]!.peer}`)
  const others = waiting.filter(({ lastError }) => !lastError?.includes('SKERRY_NODE_CLONED'))
  if (others.length > 0) world.fail('clones', `${twin.name} was told ${others[0]!.lastError}`)
}

/** Crashes the original node, and lets its clone accept writes in its place for a while. */
async function takePlace(cluster: Cluster, original: Node, twin: Node): Promise<void> {
  const { world } = cluster
  original.crash(world.random.chance(0.5))
  await world.run(2 * ASKED_MS)
  await write(cluster, twin)
  await world.run(world.random.within([0, 5000]))
}

async function work(cluster: Cluster): Promise<void> {
  const workload = new Workload(cluster, { paths: 5, meanPauseMs: 20 })
  workload.start()
  await cluster.world.run(cluster.world.random.within(APART_MS))
  workload.stop()
}

/** Makes a few writes at the cloned node, as clients would that mistake it for the original. */
async function write({ world }: Cluster, twin: Node): Promise<void> {
  for (let n = 0; n < 5 && twin.serving; n++) {
    const data = world.random.chance(0.3) ? null : `{"twin":${n}}`
    twin.write([{ path: `users/${world.random.below(5)}`, decide: () => data }])
    await world.run(100)
  }
}
