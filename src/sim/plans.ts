import { DEFAULT_FEED_KEEP_MS, DEFAULT_KEEP_TOMBSTONES } from '../store/replication.ts'
import { DEFAULT_PARTS_FROM } from '../sync/large-entries/sender.ts'
import type { ClusterPlan } from './cluster.ts'
import { FAST_DISK } from './cluster.ts'
import type { NetworkOptions } from './connection.ts'
import type { DiskOptions } from './disk.ts'
import type { Fault, FaultOptions } from './faults.ts'
import type { Topology } from './layout.ts'
import type { Random } from './random.ts'

/** One hour, which is also the largest initial clock error in a random cluster configuration. */
export const HOUR_MS = 3_600_000

/** An anti-entropy interval so long that normal replication has to do all the work. */
export const RARE_REPAIRS_MS = 600_000

/**
 * Intervals between tombstone purges, for simulations that span hours. Frequent purges would make those slow to run.
 */
export const RARE_COLLECTIONS_MS = [5000, 60_000]

/** The defaults with which a server keeps tombstones. `Sync` alone purges them as soon as all peers have them. */
export const DEFAULT_RETENTION = {
  keepTombstones: DEFAULT_KEEP_TOMBSTONES,
  feedKeepMs: DEFAULT_FEED_KEEP_MS,
}

/** Chooses random clocks, disks, network behaviour and replicated paths for a simulated cluster. */
export function randomPlan(random: Random, topology: Topology): ClusterPlan {
  const skewMs = random.pick([0, 0, 0, 50, 50, 5000, 5000, 50_000, HOUR_MS])
  const offsets = Array.from({ length: 6 }, () => random.within([-1, 1]) * skewMs)
  const drifts = Array.from({ length: 6 }, () => random.within([-500, 500]))
  const narrow = topology !== 'mixed' && random.chance(0.2)
  return {
    topology,
    size: randomSize(random, topology),
    // Only the first six nodes have wrong clocks.
    clockOffsetMs: (i) => offsets[i] ?? 0,
    clockDriftPpm: (i) => drifts[i] ?? 0,
    disk: randomDisk(random),
    network: randomNetwork(random),
    // Frequent repairs and collections would make the hours of waiting for deferred versions slow.
    repairIntervalMs:
      skewMs === HOUR_MS ? RARE_REPAIRS_MS : random.pick([2000, RARE_REPAIRS_MS, RARE_REPAIRS_MS]),
    collectIntervalMs: random.pick(skewMs === HOUR_MS ? RARE_COLLECTIONS_MS : [200, 5000, 60_000]),
    // Some seeds send most values, or some of them, in several messages.
    partsFrom: random.pick([DEFAULT_PARTS_FROM, DEFAULT_PARTS_FROM, 8, 14]),
    // Some seeds have nodes that share less than the others.
    ...(narrow ? { keys: (i: number) => (i % 2 === 1 ? ['users/*', 'settings'] : ['**']) } : {}),
  }
}

function randomSize(random: Random, topology: Topology): number {
  // A mesh of 8 nodes has 28 links and is slow, so most seeds use a smaller one.
  if (topology === 'mesh') return random.pick([2, 3, 4, 4, 8])
  return (topology === 'mixed' ? 3 : 2) + random.below(4)
}

function randomDisk(random: Random): DiskOptions {
  if (random.chance(0.5)) return FAST_DISK
  const disk: DiskOptions = {
    writeMs: [0.5, random.pick([1, 5, 40])],
    scanMs: [0, random.pick([1, 10])],
    chunk: random.pick([1, 3, 20]),
  }
  return { ...disk, hasLong: disk.chunk === 3 }
}

function randomNetwork(random: Random): NetworkOptions {
  const sometimes = (rate: number): number => (random.chance(0.3) ? rate : 0)
  return {
    delayMs: random.pick([
      [0.1, 1],
      [1, 20],
      [20, 200],
    ]),
    bytesPerMs: random.pick([10_000, 100]),
    loss: sometimes(0.01),
    duplicate: sometimes(0.05),
    reorder: sometimes(0.02),
    reset: sometimes(0.01),
    refuse: sometimes(0.3),
  }
}

/** Chooses random kinds, frequency and duration of faults for a simulation. */
export function randomFaults(
  random: Random,
  kinds: readonly Fault[],
  pausesMs: readonly number[] = [100, 400, 1500],
): FaultOptions {
  return {
    kinds: kinds.filter(() => random.chance(0.35)),
    meanPauseMs: random.pick(pausesMs),
    lastsMs: random.pick([
      [1, 50],
      [10, 1000],
      [500, 5000],
      [10_000, 50_000],
    ]),
    clockStepMs: random.pick([1000, 30_000, 30_000, HOUR_MS]),
  }
}
