import type { Keeper } from '../../../src/cluster/keepers/keeper.ts'
import type { ClusterOptions } from '../../../src/cluster/options.ts'
import { Checker } from './checker.ts'
import { Fleet, type Process } from './fleet.ts'
import { Keepers } from './keepers.ts'
import type { Outcome } from './scenario.ts'
import { World } from './world.ts'

/** The product's default lease and health check intervals. The manual's promise of a failover time holds for these. */
const TIMING: ClusterOptions = { leaseMs: 10_000, heartbeatIntervalMs: 30_000, slots: 32 }
const OWNED_WITHIN_MS = 15_000
const START_MS = 20_000
const TROUBLE_MS = 60_000
/** The time allowed after fault injection stops, for remaining faults to end and all processes to recover. */
const QUIET_MS = 90_000

/**
 * Simulates a cluster under random partitions, pauses, restarts and full disks. Each machine runs a worker, a health
 * monitor and a replica of the cluster's registry. At the end, one machine is destroyed, and others must take over its
 * work in time.
 */
export function runLossScenario(seed: number, broken: Broken = {}): Promise<Outcome> {
  return new Scenario(seed, broken).run()
}

/** Deliberate defects, to test the checkers. */
export interface Broken {
  readonly KeeperClass?: typeof Keeper
  /** The time that a new registry leader waits for old leases to expire. A test can shorten it to inject a bug. */
  readonly leaseMs?: number
}

class Scenario {
  readonly #seed: number
  readonly #world: World
  readonly #keepers: Keepers
  readonly #fleet: Fleet<Keepers>
  readonly #checker: Checker
  readonly #machines: readonly string[]
  #takeovers = 0

  constructor(seed: number, broken: Broken) {
    this.#seed = seed
    const world = new World(seed)
    this.#world = world
    this.#machines = ['1', '2', '3', '4', '5'].slice(0, world.chance(0.8) ? 3 : 5)
    const { slots, leaseMs } = TIMING as Required<ClusterOptions>
    const names = this.#machines.map((machine) => `k${machine}`)
    this.#keepers = new Keepers(world, { names, slots, leaseMs, ...broken })
    // With the short timeout, a member is declared dead long before its lease ends.
    const heartbeatTimeoutMs = world.pick([300, 5_000])
    this.#fleet = new Fleet(world, this.#keepers, slots, { ...TIMING, heartbeatTimeoutMs })
    this.#checker = new Checker(world, this.#fleet)
  }

  async run(): Promise<Outcome> {
    const world = this.#world
    for (const machine of this.#machines) {
      this.#start(`m${machine}`, 'monitor')
      this.#start(`w${machine}`, 'worker')
    }
    // The same check also runs whenever a worker is granted a slot.
    this.#every(250, () => this.#checker.checkHolders())
    await world.run(START_MS)
    this.#distribute()
    for (let at = 0; at < TROUBLE_MS; at += world.between(2_000, 15_000)) {
      world.after(at, () => this.#injectFault())
    }
    await world.run(START_MS + TROUBLE_MS)
    this.#keepers.cut.clear()
    Object.assign(this.#keepers.faults, { loss: 0, slow: 0 })
    await world.run(START_MS + TROUBLE_MS + QUIET_MS)
    const gone = world.pick(this.#machines)
    world.note(`lost ${gone}`)
    for (const kind of ['m', 'w']) this.#fleet.named(`${kind}${gone}`)?.host.crash()
    this.#keepers.host(`k${gone}`).crash()
    await world.run(world.now + OWNED_WITHIN_MS)
    this.#checker.checkOwned(TIMING.slots!)
    return this.#outcome()
  }

  #injectFault(): void {
    const { faults, cut, full } = this.#keepers
    const world = this.#world
    const machine = world.pick(this.#machines)
    const names = ['k', 'm', 'w'].map((kind) => `${kind}${machine}`)
    // Sometimes longer than all leases, so that others take over.
    const forMs = world.between(300, world.chance(0.3) ? 30_000 : 8_000)
    const isolate = (): void => {
      for (const name of names) cut.add(name)
      world.after(forMs, () => names.forEach((name) => cut.delete(name)))
    }
    const causes = [
      isolate,
      isolate,
      () => {
        full.add(names[0]!)
        world.after(forMs, () => full.delete(names[0]!))
      },
      () => {
        cut.add(names[0]!)
        world.after(forMs, () => cut.delete(names[0]!))
      },
      () => {
        this.#keepers.host(names[0]!).pause(forMs)
        if (world.chance(0.5)) this.#fleet.named(names[2]!)?.host.pause(forMs)
      },
      () => {
        if (this.#keepers.host(names[0]!).crashed) return
        this.#keepers.host(names[0]!).crash()
        this.#takeovers++
        world.after(forMs, () => this.#keepers.start(names[0]!))
      },
      () => {
        const worker = this.#fleet.named(names[2]!)
        if (worker === undefined || worker.host.crashed) return
        worker.host.crash()
        world.after(forMs, () => this.#start(names[2]!, 'worker'))
      },
      () => {
        Object.assign(faults, { loss: world.between(0, 0.1), slow: world.between(0, 0.1) })
        world.after(forMs, () => Object.assign(faults, { loss: 0, slow: 0 }))
      },
    ]
    world.pick(causes)()
  }

  #start(name: string, kind: 'monitor' | 'worker'): void {
    this.#fleet.start(name, kind).then(
      (process: Process) => this.#checker.watch(process),
      () => {
        this.#fleet.named(name)?.host.crash()
        this.#world.after(500, () => this.#start(name, kind))
      },
    )
  }

  #distribute(): void {
    const again = (): void => this.#world.after(1_000, () => this.#distribute())
    const running = this.#fleet.processes.filter(({ host }) => host.running)
    if (running.length === 0) return again()
    const keys = Array.from({ length: 8 }, (_, index) => `key-${index}`)
    this.#world.pick(running).cluster.distribute(keys).catch(again)
  }

  #every(periodMs: number, step: () => void): void {
    step()
    this.#world.after(periodMs, () => this.#every(periodMs, step))
  }

  #outcome(): Outcome {
    const violations = [
      ...this.#checker.violations,
      ...this.#fleet.failures,
      ...this.#keepers.failures,
    ]
    const { digest } = this.#world
    return { seed: this.#seed, violations, digest, deaths: 0, failovers: this.#takeovers }
  }
}
