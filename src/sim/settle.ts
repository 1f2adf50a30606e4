import {
  anyDeferred,
  checkChangelogs,
  checkDigests,
  checkProgress,
  difference,
  tombstonesLeft,
  visibleDifference,
  withheldPaths,
} from './checkers.ts'
import type { Cluster } from './cluster.ts'
import { HOUR_MS, RARE_REPAIRS_MS } from './plans.ts'

/**
 * Time limit for convergence after faults end. It covers two rounds of detecting a dead link (40 s), a connect timeout
 * (10 s) and backoff (30 s).
 */
export const CONVERGENCE_LIMIT_MS = 180_000

/** Time for pending requests to be answered after faults end. */
const IN_FLIGHT_MS = 2000

/** Time limit for a range delete on the slowest simulated disk. */
const DELETING_MS = 60_000

const POLL_MS = 500

/**
 * Time limit for all future-dated versions to become visible. Clocks may have been a few hours
 * ahead.
 */
const DEFERRED_LIMIT_MS = 6 * HOUR_MS
const DEFERRED_POLL_MS = 120_000

/** Time for nodes to notice that their clocks were corrected. They compare clocks with each ping, and need a few. */
const MEASURED_MS = 40_000

/** Time limit for all tombstones to be purged once the nodes have converged. */
const COLLECTION_LIMIT_MS = 120_000

/** The period over which an idle cluster's traffic is measured. */
const QUIET_MS = 60_000
const QUIET_FRAMES_PER_LINK = 40
const QUIET_BYTES_PER_FRAME = 64

/**
 * Checks a cluster after its faults have ended: the nodes converge in bounded time, lose nothing,
 * and become idle.
 */
export async function settle(cluster: Cluster): Promise<void> {
  const { world, history } = cluster
  // Earlier requests are still on their way to the disks.
  await world.run(IN_FLIGHT_MS)
  await world.runUntil(() => !cluster.nodes.some((node) => node.isDeleting), DELETING_MS)
  await converge(cluster)
  history.checkNothingLost()
  await checkProgress(cluster)
  await checkDigests(cluster)
  await decide(cluster)
  await checkVisible(cluster)
  await (cluster.plan.retention ? checkRetained(cluster) : checkCollected(cluster))
  await checkChangelogs(cluster)
  await checkQuiet(cluster)
  await world.run(0)
}

/** Waits until all linked nodes agree on their shared data. */
export async function converge(cluster: Cluster): Promise<void> {
  const { world } = cluster
  const endMs = world.nowMs + CONVERGENCE_LIMIT_MS + (cluster.plan.meteredMs ?? 0)
  for (;;) {
    const serving = cluster.nodes.every((node) => node.serving)
    const left = serving ? await difference(cluster) : 'a node has not started'
    if (left === undefined) return
    if (world.nowMs >= endMs) {
      world.fail('convergence', `after ${CONVERGENCE_LIMIT_MS} ms without faults: ${left}`)
    }
    await world.run(POLL_MS)
  }
}

/**
 * Acts as an operator: randomly accepts or discards the suspect versions that nodes hold back for review. Then waits
 * for the nodes to converge.
 */
async function decide(cluster: Cluster): Promise<void> {
  const { world, history } = cluster
  for (let rounds = 0; rounds < 10; rounds++) {
    const withheld = await withheldPaths(cluster)
    if (withheld.length === 0) return
    for (const [node, paths] of withheld) {
      for (const path of paths) history.decided(path)
      const how = world.random.pick(['release', 'drop'] as const)
      world.note(`${node.name}: ${how} ${paths.join(' ')}`)
      let decided = false
      void node.store.resolveWithheld(paths, how).then(() => (decided = true))
      await world.runUntil(() => decided, 10_000)
    }
    await converge(cluster)
  }
  world.fail('withheld', 'what operators decide on is withheld again and again')
}

/** Checks that tombstones outlast the purges. A run makes too few, and is too short, for any to be due. */
async function checkRetained({ world, nodes }: Cluster): Promise<void> {
  await world.run(2 * COLLECTION_LIMIT_MS)
  for (const node of nodes) {
    const purged = node.status?.collection.collected
    if (purged) world.fail('collection', `${node.name} purged ${purged} tombstones too early`)
  }
}

/** Checks that all tombstones are purged once every node has them, and that none comes back. */
async function checkCollected(cluster: Cluster): Promise<void> {
  const { world } = cluster
  const intervalMs = cluster.plan.collectIntervalMs ?? 60_000
  const endMs = world.nowMs + COLLECTION_LIMIT_MS + 4 * (intervalMs + (cluster.plan.meteredMs ?? 0))
  while ((await tombstonesLeft(cluster)) > 0) {
    if (world.nowMs >= endMs) {
      world.fail('collection', `${await tombstonesLeft(cluster)} tombstones are left`)
    }
    await world.run(POLL_MS)
  }
  await world.run(2 * COLLECTION_LIMIT_MS)
  const left = await tombstonesLeft(cluster)
  if (left > 0) world.fail('collection', `${left} tombstones came back`)
  await world.run(0)
}

/**
 * Corrects all clocks, waits until no version is future-dated, and checks that all nodes show the
 * same data.
 */
async function checkVisible(cluster: Cluster): Promise<void> {
  const { world } = cluster
  for (const node of cluster.nodes) node.plan.clock.set()
  // A clock correction may cause restamping and repairs, which defer versions that are far ahead.
  await world.run(MEASURED_MS + (cluster.plan.meteredMs ?? 0))
  await converge(cluster)
  if (await anyDeferred(cluster)) {
    const endMs = world.nowMs + DEFERRED_LIMIT_MS
    while (world.nowMs < endMs && (await anyDeferred(cluster))) await world.run(DEFERRED_POLL_MS)
    await converge(cluster)
  }
  const left = await visibleDifference(cluster)
  if (left !== undefined) world.fail('visible', left)
  await world.run(0)
}

/** Checks that converged nodes exchange only pings and pongs. */
async function checkQuiet(cluster: Cluster): Promise<void> {
  const { world, network, edges } = cluster
  if (cluster.plan.repairIntervalMs !== RARE_REPAIRS_MS) return
  // Acknowledgements and checkpoints that are due are sent and saved first.
  await world.run(QUIET_MS)
  const before = { ...network.carried }
  await world.run(QUIET_MS)
  const frames = network.carried.frames - before.frames
  const bytes = network.carried.bytes - before.bytes
  const limit = edges.length * QUIET_FRAMES_PER_LINK
  if (frames > limit || bytes > limit * QUIET_BYTES_PER_FRAME) {
    world.fail('quiet', `${frames} frames, ${bytes} bytes in ${QUIET_MS} ms of nothing to do`)
  }
}

/** Stops all nodes, and checks that each shuts down in bounded time. */
export async function stopAll(cluster: Cluster): Promise<void> {
  const { world } = cluster
  let running = cluster.nodes.length
  for (const node of cluster.nodes) node.stop(() => running--)
  if (!(await world.runUntil(() => running === 0, 10_000))) {
    world.fail('stop', `${running} nodes have not stopped within 10 s`)
  }
  await world.run(0)
}
