import { DEFAULT_COLLECT_INTERVAL_MS } from '../sync/retention/collector.ts'
import { Cluster, type ClusterPlan } from './cluster.ts'
import { type Fault, FAULTS, Faults } from './faults.ts'
import { DEFAULT_RETENTION, randomFaults } from './plans.ts'
import type { Random } from './random.ts'
import type { Scenario } from './scenario.ts'
import { settle, stopAll } from './settle.ts'
import { Workload } from './workload.ts'
import type { World } from './world.ts'

/**
 * A randomised scenario: a cluster configuration, and hooks that run around a random workload with
 * random faults.
 */
export interface Scene {
  readonly name: string
  /** The description shown by `--list`. */
  readonly summary: string
  readonly plan: (random: Random) => ClusterPlan
  /** The kinds of faults that may be injected; each run picks some. Default: `FAULTS`. */
  readonly faults?: readonly Fault[]
  /**
   * Choices for the mean time between client requests, in milliseconds; each run picks one.
   * Default: 2, 10 or 50.
   */
  readonly pausesMs?: readonly number[]
  /**
   * Choices for the mean time between faults, in milliseconds; each run picks one. Default: 100,
   * 400 or 1500.
   */
  readonly faultPausesMs?: readonly number[]
  /** Creates the scenario's hooks for each phase of the simulation. Called before the nodes start. */
  readonly begin?: (cluster: Cluster) => Act
}

/** The hooks that a randomised scenario runs in each phase of a simulation. */
export interface Act {
  /** Runs after the nodes have started, before the random workload and faults begin. */
  readonly calm?: () => Promise<void>
  /** Runs beside the random writes and faults. The simulator continues both until this hook has finished. */
  readonly storm?: () => Promise<void>
  /** Runs after the random faults have ended, to undo the scenario's own faults. */
  readonly mend?: () => Promise<void>
  /** Runs after the nodes have converged, for the scenario's own checks. */
  readonly check?: () => Promise<void>
}

/**
 * Creates a runnable scenario from `scene`, the description of a randomised test.
 * @param base overrides for the simulated cluster's configuration; tests use them to inject bugs
 */
export function played(scene: Scene, base: Partial<ClusterPlan> = {}): Scenario {
  const { name, summary } = scene
  return { name, summary, run: (world) => play(scene, world, base) }
}

async function play(scene: Scene, world: World, base: Partial<ClusterPlan>): Promise<void> {
  const { random } = world
  const plan = { ...scene.plan(random), ...base }
  // A seed that draws the default interval of purges gets the other defaults too. Scenes about purging never draw it.
  const hasDefaults = plan.collectIntervalMs === DEFAULT_COLLECT_INTERVAL_MS
  const cluster = new Cluster(world, hasDefaults ? { retention: DEFAULT_RETENTION, ...plan } : plan)
  const faults = new Faults(
    cluster,
    randomFaults(random, scene.faults ?? FAULTS, scene.faultPausesMs),
  )
  const workload = new Workload(cluster, {
    paths: random.pick([2, 5, 30]),
    meanPauseMs: random.pick(scene.pausesMs ?? [2, 10, 50]),
  })
  const act = scene.begin?.(cluster) ?? {}
  cluster.start()
  await act.calm?.()
  await world.run(random.pick([0, 100, 3000]))
  workload.start()
  faults.start()
  await world.run(random.within([500, 4000]))
  await act.storm?.()
  workload.stop()
  faults.heal()
  await act.mend?.()
  await settle(cluster)
  await act.check?.()
  await stopAll(cluster)
}
