import { type CommitAsked, type Commitment, neededFor } from '../core/commitment.ts'
import { compareVersions, type Entry } from '../core/entry.ts'
import { EVERYTHING } from '../core/path.ts'
import type { Merged, MergeSource, Write, Written } from '../store/store.ts'
import type { SyncOptions } from '../sync/options.ts'
import { Cluster, type ClusterPlan } from './cluster.ts'
import { sha256 } from './env.ts'
import { type Fault, Faults } from './faults.ts'
import { say } from './say.ts'
import { CALM } from './network.ts'
import type { Node } from './node.ts'
import { override } from './override.ts'
import { HOUR_MS, randomFaults, randomPlan } from './plans.ts'
import type { Scenario } from './scenario.ts'
import { converge, stopAll } from './settle.ts'
import type { World } from './world.ts'

/** Time for all links to come up when all nodes dial at once. */
const LINKED_MS = 60_000

/** Maximum time that a write waits for other nodes to acknowledge it. */
const LONGEST_WAIT_MS = 2000
const ON_DISK_MS = 1000

/**
 * The kinds of faults to inject at random. Disk loss is left out, since the scenario wipes a minority of the disks at
 * its end.
 */
const KINDS: readonly Fault[] = [
  ...(['kill', 'power', 'stop', 'pause', 'part', 'isolate'] as const),
  ...(['deafen', 'reset', 'tarPit', 'disk', 'clock'] as const),
]

/** Clock skews to choose from. One hour is more than nodes tolerate, so it makes them correct their timestamps. */
const SKEWS_MS = [0, 50, 5000, 20_000, HOUR_MS]

/** Checks that writes acknowledged at a consistency level are really stored on that many nodes. */
class CommitChecker {
  readonly #cluster: Cluster
  /** The newest version of each path acknowledged at QUORUM or ALL. */
  readonly #kept = new Map<string, Entry>()
  reached = 0
  short = 0
  /**
   * True once the simulation begins to wipe disks. Later acknowledgements are not checked, since a wipe may have erased
   * their writes.
   */
  closed = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Checks an acknowledged write: every node reported as having it must have it on disk. */
  answered(asked: CommitAsked, written: readonly Written[], commitment: Commitment): void {
    if (this.closed) return
    const { reached, committed, missing } = commitment
    if (reached) this.reached++
    else this.short++
    const { world, nodes } = this.#cluster
    const counted = committed.length + missing.length
    if (counted !== nodes.length) {
      world.fail('commit', `${[...committed, ...missing].join(', ')} count, not ${nodes.length}`)
    }
    for (const { entry, changed } of written) {
      if (!changed) continue
      for (const name of committed) {
        // `History` checks the writer's own disk, and allows for corrected timestamps.
        if (name === entry!.origin) continue
        const stored = nodes.find((node) => node.name === name)!.disk.record(entry!.path)?.entry
        if (stored !== undefined && follows(stored, entry!)) continue
        world.fail('commit', `${name} is said to have ${say(entry)}, and has ${say(stored)}`)
      }
      const needed = neededFor(asked.level, counted)
      if (reached && committed.length < needed) {
        world.fail('commit', `${say(entry)} is on ${committed.length} nodes, not ${needed}`)
      }
      if (reached && asked.level !== 'ONE') this.#keep(entry!)
    }
  }

  /** Checks that every disk has each version acknowledged at QUORUM or ALL, or a newer one. */
  check(): void {
    const { world, nodes } = this.#cluster
    for (const [path, entry] of this.#kept) {
      for (const { name, disk } of nodes) {
        const stored = disk.record(path)?.entry
        if (stored !== undefined && follows(stored, entry)) continue
        world.fail('commit', `${say(entry)} was on enough nodes, and ${name} has ${say(stored)}`)
      }
    }
  }

  #keep(entry: Entry): void {
    const before = this.#kept.get(entry.path)
    if (before === undefined || compareVersions(entry, before, sha256) > 0) {
      this.#kept.set(entry.path, entry)
    }
  }
}

/**
 * True if the version `stored` is at least as new as `entry`. A clock correction may have lowered a timestamp, so
 * two writes of one node are also compared by the serial number in their data.
 */
function follows(stored: Entry, entry: Entry): boolean {
  if (compareVersions(stored, entry, sha256) >= 0) return true
  return stored.origin === entry.origin && numberOf(stored) >= numberOf(entry)
}

function numberOf({ data }: Entry): number {
  return (JSON.parse(data!) as { n: number }).n
}

/** Simulated clients that write at random consistency levels (ONE, QUORUM or ALL), with random pauses. */
class CommittedWork {
  readonly #cluster: Cluster
  readonly #checker: CommitChecker
  #number = 0
  #running = true

  constructor(cluster: Cluster, checker: CommitChecker) {
    this.#cluster = cluster
    this.#checker = checker
    this.#next(cluster.world.random.pick([2, 20]))
  }

  stop(): void {
    this.#running = false
  }

  #next(meanPauseMs: number): void {
    const { world, nodes } = this.#cluster
    world.at(-Math.log(1 - world.random.next()) * meanPauseMs, '', () => {
      if (!this.#running) return
      const node = world.random.pick(nodes)
      if (node.serving) this.#write(node)
      this.#next(meanPauseMs)
    })
  }

  #write(node: Node): void {
    const { random } = this.#cluster.world
    const level = random.pick(['ONE', 'QUORUM', 'QUORUM', 'ALL'] as const)
    const asked = { level, timeoutMs: random.pick([1, 50, LONGEST_WAIT_MS]) }
    const writes = Array.from({ length: random.pick([1, 1, 3]) }, () => this.#one())
    node.commit(writes, asked, (...came) => this.#checker.answered(asked, ...came))
  }

  #one(): Write {
    const data = `{"n":${this.#number++}}`
    return { path: `users/${this.#cluster.world.random.below(5)}`, decide: () => data }
  }
}

async function play(world: World, base: Partial<ClusterPlan>): Promise<void> {
  const { random } = world
  const { network, ...plan } = randomPlan(random, 'mesh')
  const size = random.pick([3, 5])
  const skewMs = random.pick(SKEWS_MS)
  const offsets = Array.from({ length: size }, () => random.within([-1, 1]) * skewMs)
  const clockOffsetMs = (node: number): number => offsets[node]!
  const cluster = new Cluster(world, {
    ...{ ...plan, size, clockOffsetMs, collectIntervalMs: HOUR_MS, keys: () => [EVERYTHING] },
    ...base,
  })
  const faults = new Faults(cluster, randomFaults(random, KINDS))
  cluster.start()
  await world.run(LINKED_MS)
  cluster.network.options = network ?? CALM
  const checker = new CommitChecker(cluster)
  const work = new CommittedWork(cluster, checker)
  faults.start()
  await world.run(random.within([500, 4000]))
  work.stop()
  // Wait for all answers while the faults last.
  await world.run(LONGEST_WAIT_MS + ON_DISK_MS)
  checker.closed = true
  loseMinority(cluster)
  faults.heal()
  await converge(cluster)
  checker.check()
  world.note(`${checker.reached} writes reached their level, ${checker.short} did not`)
  await world.run(0)
  await stopAll(cluster)
}

/** Wipes the disks of a random minority of nodes at once. */
function loseMinority({ world, nodes }: Cluster): void {
  const left = [...nodes]
  for (let i = 0; i < Math.floor((nodes.length - 1) / 2); i++) {
    const node = left.splice(world.random.below(left.length), 1)[0]!
    world.note(`${node.name} loses its disk`)
    node.crash(true)
    node.lose(() => node.disk.wipe())
    node.start()
  }
}

/**
 * Creates the scenario that checks consistency levels. A test can inject a defect through `base`.
 */
export function commitScenario(base: Partial<ClusterPlan> = {}): Scenario {
  return {
    name: 'commits',
    summary: 'what a commit level answered is where it said, and outlives a minority of the disks',
    run: (world) => play(world, base),
  }
}

/** Injects a defect into replication: changes are acknowledged before they are stored. */
export function ackBeforeMerge(options: SyncOptions): SyncOptions {
  const store = override(options.store, {
    merge: (held, entries: readonly Entry[], source: MergeSource): Promise<Merged> => {
      held.merge(entries, source).catch(() => undefined)
      return Promise.resolve({ changed: 0, aside: [], contests: [], beaten: [] })
    },
  })
  return { ...options, store }
}
