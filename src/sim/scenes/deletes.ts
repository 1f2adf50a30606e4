import { MIN_TOMBSTONE_TTL_MS } from '../../sync/options.ts'
import type { Cluster } from '../cluster.ts'
import { FAULTS } from '../faults.ts'
import { TOPOLOGIES } from '../layout.ts'
import { randomPlan } from '../plans.ts'
import type { Scene } from '../scene.ts'

/** The scenario's tombstone lifetime. It is the shortest allowed, so that a brief simulated outage can exceed it. */
const TTL_MS = MIN_TOMBSTONE_TTL_MS

/**
 * Scenario: tombstones are purged as early as possible, while nodes are partitioned, crash or lose
 * their disks.
 */
export const collection: Scene = {
  name: 'collection',
  summary: 'tombstones go as soon as all have them; nodes are away, crash or lose their disks',
  plan: (random) => ({
    ...randomPlan(random, random.pick(TOPOLOGIES)),
    collectIntervalMs: random.pick([50, 200, 1000]),
  }),
  begin: (cluster) => ({ storm: () => cluster.world.run(cluster.world.random.within([0, 5000])) }),
}

/** Scenario: nodes stay away for longer than tombstones are kept, or come back with an old disk. */
export const fencing: Scene = {
  name: 'fencing',
  summary: 'nodes are away for longer than tombstones are kept, or come back with an old disk',
  plan: (random) => ({
    ...randomPlan(random, random.pick(TOPOLOGIES)),
    // Exact clocks, so that all nodes agree on whether a tombstone has expired.
    clockOffsetMs: () => 0,
    clockDriftPpm: () => 0,
    collectIntervalMs: 1000,
    tombstoneTtlMs: TTL_MS,
  }),
  faults: FAULTS.filter((fault) => fault !== 'clock'),
  // This scenario lasts minutes instead of seconds, so requests and faults are spaced further apart.
  pausesMs: [40, 200, 1000],
  faultPausesMs: [1000, 4000, 15_000],
  begin: (cluster) => ({ storm: () => stayAway(cluster) }),
}

/**
 * Isolates one node until the other nodes have purged their tombstones. The isolated node keeps accepting writes. In
 * half of the runs, its disk is then restored from a backup.
 */
async function stayAway(cluster: Cluster): Promise<void> {
  const { world, nodes } = cluster
  const { random } = world
  const away = random.pick(nodes)
  const backup = away.disk.copy()
  cluster.isolate(away)
  // Reset the links: a silently cut one would survive and deliver its backlog after healing.
  for (const node of nodes) cluster.network.reset(away.name, node.name)
  await world.run(random.within([1, 2.5]) * TTL_MS)
  if (random.chance(0.5)) return
  away.crash(random.chance(0.5))
  away.lose(() => away.disk.restore(backup))
  away.start()
  await world.run(random.within([0, 5000]))
}
