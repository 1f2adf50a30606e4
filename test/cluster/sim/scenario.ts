import { RegistryState } from '../../../src/cluster/registry/state.ts'
import { Checker } from './checker.ts'
import { Fleet, INTERVAL_MS, LEASE_MS, MAX_FAILURES } from './fleet.ts'
import type { Process } from './fleet.ts'
import { RegistryServer } from './registry.ts'
import { World } from './world.ts'

const TROUBLE_MS = 50_000
/**
 * Time allowed for the cluster to recover after faults end. It covers electing a leader, restoring the registry,
 * detecting a dead member and handing over its work.
 */
const QUIET_MS = LEASE_MS * 5 + INTERVAL_MS * (MAX_FAILURES + 2) * 2
const HOUR_MS = 3_600_000
const ASIDE_EVERY = 5
const EMPTIED_EVERY = 4
const LOST_EVERY = 2
const FEW_KEYS_EVERY = 3

export interface Outcome {
  readonly seed: number
  readonly violations: readonly string[]
  /** A hash of the run's events, equal for equal seeds. */
  readonly digest: string
  readonly deaths: number
  readonly failovers: number
}

/**
 * Simulates a cluster of workers and health monitors under faults chosen by the seed. Faults are crashes, pauses,
 * partitions, clock jumps, and failovers of the registry to a lagging replica. Then heals all faults, and checks the
 * cluster's state.
 * @param StateClass a deliberately broken registry, to test the checkers
 */
export async function runClusterScenario(
  seed: number,
  StateClass: typeof RegistryState = RegistryState,
): Promise<Outcome> {
  const scenario = new Scenario(seed, StateClass)
  return scenario.run()
}

class Scenario {
  readonly #seed: number
  readonly #world: World
  readonly #server: RegistryServer
  readonly #fleet: Fleet
  readonly #checker: Checker
  readonly #faults: readonly Fault[]
  readonly #keys: ReadonlySet<string>
  readonly #workers: readonly string[]
  readonly #monitors: readonly string[]
  #lostMember: string | undefined
  #failovers = 0

  constructor(seed: number, StateClass: typeof RegistryState) {
    this.#seed = seed
    const world = new World(seed)
    const slots = world.pick([16, 32, 64])
    this.#world = world
    this.#server = new RegistryServer(world, slots, world.between(20, 500), StateClass)
    this.#fleet = new Fleet(world, this.#server, slots)
    this.#checker = new Checker(world, this.#fleet)
    // Few keys are balanced by count instead of by hash.
    const keys = seed % FEW_KEYS_EVERY === 0 ? slots / 4 : 200
    this.#keys = new Set(Array.from({ length: keys }, (_, index) => `key-${index}`))
    this.#workers = names('w', world.integer(2, 6))
    this.#monitors = names('m', world.integer(1, 3))
    const all = Object.keys(this.#injectors) as Fault[]
    const drawn = all.filter((fault) => !UNDRAWN.includes(fault) && world.chance(0.5))
    // Derived from the seed instead of drawn, so that earlier seeds still replay the same run.
    const withAside = seed % ASIDE_EVERY === ASIDE_EVERY - 1
    const withEmptied = seed % EMPTIED_EVERY === 0
    this.#faults = [
      ...drawn,
      ...(withAside ? (['stepAside'] as const) : []),
      ...(withEmptied ? (['emptyRegistry'] as const) : []),
    ]
  }

  async run(): Promise<Outcome> {
    const world = this.#world
    for (const name of this.#monitors) this.#start(name, 'monitor')
    for (const name of this.#workers) this.#start(name, 'worker')
    this.#every(50, () => this.#fleet.watchImpairments())
    this.#every(25, () => this.#checker.checkHolders())
    // Takes the backup while the members are joining.
    await world.run(40)
    const restore = this.#server.backup()
    await world.run(LEASE_MS * 2)
    this.#distribute()
    const began = world.now
    while (world.now < began + TROUBLE_MS) {
      await world.run(world.now + world.between(500, 4_000))
      if (this.#faults.length > 0) this.#injectors[world.pick(this.#faults)]()
    }
    this.#heal()
    await world.run(world.now + QUIET_MS)
    this.#checker.checkDeaths()
    const judged = this.#checker.checkQuiet(this.#keys, this.#lostMember)
    await world.run(world.now + LEASE_MS)
    await judged
    if (this.#faults.includes('emptyRegistry')) await this.#emptyInQuiet()
    if (this.#losesDisk && this.#checker.violations.length === 0)
      await this.#loseDisk(world.pick([restore, () => this.#server.empty()]))
    return this.#outcome()
  }

  get #losesDisk(): boolean {
    return this.#seed % LOST_EVERY === 1
  }

  /** Loses the registry's disk while all who know it are disconnected, until a new monitor has ended its recovery. */
  async #loseDisk(lose: () => void): Promise<void> {
    const [world, server] = [this.#world, this.#server]
    const { members } = server.state.read()
    for (const { host } of this.#fleet.processes) server.cut.add(host.name)
    await world.run(world.now + LEASE_MS)
    lose()
    this.#start('newcomer', 'monitor')
    await world.run(world.now + LEASE_MS * world.between(0.5, 3))
    server.cut.clear()
    await world.run(world.now + LEASE_MS * 3)
    const keys = [...server.state.data.keys.values()].flatMap((some) => [...some])
    this.#checker.checkKept(members, this.#keys.size - keys.length)
  }

  /** Erases the cluster registry after fault injection ends. Checks that its data is back within two lease periods. */
  async #emptyInQuiet(): Promise<void> {
    const { state } = this.#server
    const before = structuredClone(state.read())
    this.#server.empty()
    await this.#world.run(this.#world.now + LEASE_MS * 2)
    this.#checker.checkReturned(before)
  }

  readonly #injectors = {
    crashWorker: () => this.#crash(this.#world.pick(this.#workers), 'worker'),
    crashMonitor: () => this.#crash(this.#world.pick(this.#monitors), 'monitor'),
    pause: () => {
      const { host } = this.#world.pick(this.#fleet.processes)
      host.pause(this.#world.between(200, 10_000))
    },
    cutRegistry: () => {
      const { host } = this.#world.pick(this.#fleet.processes)
      this.#server.cut.add(host.name)
      this.#world.after(this.#world.between(500, 12_000), () => this.#server.cut.delete(host.name))
    },
    cutProbes: () => {
      const pair = `${this.#world.pick(this.#monitors)}→${this.#world.pick(this.#workers)}`
      this.#fleet.cut.add(pair)
      this.#world.after(this.#world.between(500, 15_000), () => this.#fleet.cut.delete(pair))
    },
    hangMember: () => {
      const name = this.#world.pick(this.#workers)
      this.#fleet.hung.add(name)
      this.#world.after(this.#world.between(300, 12_000), () => this.#fleet.hung.delete(name))
    },
    stepClock: () => {
      const byMs = this.#world.between(-HOUR_MS, HOUR_MS)
      // If the registry can lose data, its clock only jumps forward. Data loss together with a backward jump could
      // repeat fencing tokens.
      const forgets =
        this.#losesDisk ||
        this.#faults.some((fault) => fault === 'failOver' || fault === 'emptyRegistry')
      const serverMs = forgets ? Math.abs(byMs) : byMs
      if (this.#world.chance(0.3)) this.#server.stepWallClock(serverMs)
      else this.#world.pick(this.#fleet.processes).host.stepWallClock(byMs)
    },
    failOver: () => {
      this.#failovers++
      this.#server.failOver(this.#world.between(100, 4_000))
      // Distributes the keys again, as an application must, since the lagging replica may have missed some.
      this.#world.after(5_000, () => this.#distribute())
    },
    emptyRegistry: () => {
      this.#server.empty()
      this.#world.after(5_000, () => this.#distribute())
    },
    lossyNetwork: () => {
      const { faults } = this.#server
      Object.assign(faults, {
        loss: this.#world.between(0, 0.1),
        slow: this.#world.between(0, 0.1),
      })
      this.#world.after(5_000, () => Object.assign(faults, { loss: 0, slow: 0 }))
    },
    drain: () => {
      const name = this.#world.pick(this.#workers)
      const process = this.#fleet.named(name)
      if (process === undefined || process.host.crashed) return
      // The drain may fail during faults. A restart or the healing rejoins the member.
      void process.cluster.drain(name).catch(() => {})
    },
    stepAside: () => {
      const name = this.#world.pick(this.#workers)
      const process = this.#fleet.named(name)
      if (process === undefined || process.host.crashed) return
      // The health check keeps succeeding, so the member takes work again after the next probe.
      void process.cluster.stepAside(name).catch(() => {})
      if (this.#world.chance(0.5)) this.#crash(name, 'worker')
    },
  }

  #start(name: string, kind: 'monitor' | 'worker'): void {
    this.#fleet.start(name, kind).then(
      (process) => this.#watch(process),
      () => {
        // The registry was unreachable; restarts the process, as a supervisor would.
        this.#fleet.named(name)?.host.crash()
        this.#world.after(500, () => this.#start(name, kind))
      },
    )
  }

  #watch(process: Process): void {
    this.#checker.watch(process)
    process.cluster.on('died', ({ nodeId }) => this.#checker.checkDeath(nodeId))
  }

  #crash(name: string, kind: 'monitor' | 'worker'): void {
    const process = this.#fleet.named(name)
    if (process === undefined || process.host.crashed) return
    process.host.crash()
    this.#world.note(`crash ${name}`)
    const gone = kind === 'worker' && this.#lostMember === undefined && this.#world.chance(0.3)
    if (gone) this.#lostMember = name
    else this.#world.after(this.#world.between(200, 20_000), () => this.#start(name, kind))
  }

  #distribute(): void {
    const again = (): void => this.#world.after(1_000, () => this.#distribute())
    const running = this.#fleet.processes.filter(({ host }) => host.running)
    if (running.length === 0) return again()
    this.#world.pick(running).cluster.distribute(this.#keys).catch(again)
  }

  #heal(): void {
    this.#world.note('heal')
    this.#server.cut.clear()
    this.#fleet.cut.clear()
    this.#fleet.hung.clear()
    Object.assign(this.#server.faults, { loss: 0, slow: 0 })
    this.#world.after(QUIET_MS / 2, () => void this.#rejoinDrained())
  }

  async #rejoinDrained(): Promise<void> {
    for (const { host, worker, cluster } of this.#fleet.processes) {
      if (host.crashed || worker === undefined) continue
      const input = { id: host.name, address: 'simulated', port: 1, path: `/${host.name}` }
      const drained = cluster.members().some(({ id, draining }) => id === host.name && draining)
      if (drained) await cluster.join(input)
    }
  }

  #every(periodMs: number, step: () => void): void {
    step()
    this.#world.after(periodMs, () => this.#every(periodMs, step))
  }

  #outcome(): Outcome {
    const deaths = this.#fleet.processes
      .flatMap(({ events }) => events)
      .filter(({ event }) => event.type === 'died').length
    const violations = [...this.#checker.violations, ...this.#fleet.failures]
    const { digest } = this.#world
    return { seed: this.#seed, violations, digest, deaths, failovers: this.#failovers }
  }
}

type Fault =
  | 'crashWorker'
  | 'crashMonitor'
  | 'pause'
  | 'cutRegistry'
  | 'cutProbes'
  | 'hangMember'
  | 'stepClock'
  | 'failOver'
  | 'lossyNetwork'
  | 'drain'
  | 'stepAside'
  | 'emptyRegistry'

const UNDRAWN: readonly Fault[] = ['stepAside', 'emptyRegistry']

function names(letter: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${letter}${index + 1}`)
}
