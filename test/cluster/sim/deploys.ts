import { RegistryState } from '../../../src/cluster/registry/state.ts'
import { Checker } from './checker.ts'
import { Fleet, INTERVAL_MS, LEASE_MS, type Process, TIMEOUT_MS } from './fleet.ts'
import { type Behaviour, HANDOVER_MS, JobModel } from './job-model.ts'
import { RegistryServer } from './registry.ts'
import { World } from './world.ts'

const OPERATIONS_MS = 40_000
/** Long enough for an operation to end, and for a few rounds of handovers that all time out. */
const QUIET_MS = HANDOVER_MS * 7
const SLOTS = 32
const FAULTS_EVERY = 3
const BEHAVIOURS: readonly Behaviour[] = [
  ...Array<Behaviour>(10).fill('quick'),
  ...(['slow', 'slow', 'slow', 'slow', 'hangs', 'throws', 'returns'] as const),
]

export interface DeployOutcome {
  readonly violations: readonly string[]
  readonly digest: string
  readonly operations: readonly string[]
  readonly calls: number
}

/** Breaks a process on purpose, to test the checkers. It is called just before the process stops. */
export type Sabotage = (process: Process, server: RegistryServer) => void

/**
 * Simulates an operator who stops, drains, removes and adds workers at random moments, without waiting for earlier
 * operations. With every third seed, processes also crash, pause and lose the registry.
 */
export function runDeploys(seed: number, sabotage?: Sabotage): Promise<DeployOutcome> {
  return new Deploys(seed, sabotage).run()
}

class Deploys {
  readonly #world: World
  readonly #server: RegistryServer
  readonly #fleet: Fleet
  readonly #checker: Checker
  readonly #model: JobModel
  readonly #hasFaults: boolean
  readonly #sabotage: Sabotage | undefined
  /** The workers that take work, and that no operation is busy with. */
  readonly #available = new Set<Process>()
  readonly #expectedMembers = new Set<string>()
  readonly #released: string[] = []
  readonly #played: string[] = []
  readonly #violations: string[] = []
  #names = 0

  constructor(seed: number, sabotage: Sabotage | undefined) {
    this.#world = new World(seed)
    this.#server = new RegistryServer(this.#world, SLOTS, 100, RegistryState)
    this.#fleet = new Fleet(this.#world, this.#server, SLOTS, {
      heartbeatIntervalMs: INTERVAL_MS,
      heartbeatTimeoutMs: TIMEOUT_MS,
      leaseMs: LEASE_MS,
      handoverTimeoutMs: HANDOVER_MS,
    })
    this.#checker = new Checker(this.#world, this.#fleet)
    this.#model = new JobModel(this.#world, SLOTS)
    this.#hasFaults = seed % FAULTS_EVERY === 0
    this.#sabotage = sabotage
  }

  async run(): Promise<DeployOutcome> {
    const [world, model] = [this.#world, this.#model]
    void this.#fleet.start('monitor', 'monitor')
    for (let count = world.integer(2, 4); count > 0; count--) void this.#start()
    await world.run(LEASE_MS * 2)
    void this.#distribute(Array.from({ length: world.pick([6, 60]) }, () => this.#newKey()))
    this.#every(100, () => this.#checker.checkHolders())
    if (!this.#hasFaults) this.#every(100, () => model.checkIdle())
    const plays = Object.entries({ ...this.#operations, ...(this.#hasFaults && this.#faults) })
    for (const end = world.now + OPERATIONS_MS; world.now < end;) {
      await world.run(world.now + world.between(0, world.pick([300, 4_000])))
      const [name, play] = world.pick(plays)
      // Another worker must remain, or keys would rightly be idle.
      if (this.#available.size < 2) void this.#start()
      else this.#play(name, play)
    }
    await world.run(world.now + QUIET_MS)
    this.#every(100, () => model.checkIdle())
    await world.run(world.now + LEASE_MS)
    this.#checkQuiet()
    const found = [model.violations, this.#checker.violations, this.#fleet.failures]
    const violations = [...found.flat(), ...this.#violations]
    return { violations, digest: world.digest, operations: this.#played, calls: model.calls }
  }

  readonly #operations: Record<string, (process: Process) => Promise<unknown>> = {
    restart: async (process) => {
      const { name } = process.host
      await this.#retried(() => process.cluster.stepAside(name))
      // A node stops answering. Another program may go on, so that it counts as back while it still stops.
      const isNode = this.#world.chance(0.5)
      if (isNode) this.#fleet.hung.add(name)
      await this.#shutDown(process)
      if (isNode) await this.#wait(10_000)
      this.#fleet.hung.delete(name)
      await this.#start(name)
    },
    destroy: async (process) => {
      await this.#shutDown(process)
      await this.#start(process.host.name)
    },
    stopWorker: async (process) => {
      const { host, cluster, worker } = process
      this.#sabotage?.(process, this.#server)
      const stopped = worker!.stop()
      // The next worker may start while the jobs of this one are still finishing.
      await this.#wait(HANDOVER_MS)
      process.worker = cluster.worker(host.name)
      this.#checker.watch(process)
      await Promise.all([stopped, process.worker.run(this.#model.jobOn(host))])
      this.#available.add(process)
    },
    drain: async (process) => {
      const { name } = process.host
      await this.#retried(() => process.cluster.drain(name))
      const input = { id: name, address: 'simulated', port: 1, path: `/${name}` }
      await this.#retried(() => process.cluster.join(input))
      this.#available.add(process)
    },
    scaleDown: (process) => this.#leave(process),
    scaleUp: async (process) => {
      this.#available.add(process)
      await this.#start()
    },
    replace: async (process) => {
      await this.#start()
      await this.#wait(2_000)
      await this.#leave(process)
    },
    changeKeys: async (process) => {
      this.#available.add(process)
      const keys = [...this.#model.keys]
      if (keys.length === 0 || this.#world.chance(0.5)) {
        return this.#distribute([this.#released.pop() ?? this.#newKey()])
      }
      const key = this.#world.pick(keys)
      this.#model.release(key)
      await this.#retried(() => this.#monitor.cluster.release([key]))
      this.#released.push(key)
    },
  }

  readonly #faults: Record<string, (process: Process) => Promise<unknown>> = {
    crash: async (process) => {
      process.host.crash()
      await this.#wait(8_000)
      await this.#start(process.host.name)
    },
    pause: async (process) => {
      this.#available.add(process)
      this.#anyWorker().pause(this.#world.between(200, 6_000))
    },
    cutRegistry: async (process) => {
      this.#available.add(process)
      const host = this.#anyWorker()
      this.#server.cut.add(host.name)
      await this.#wait(6_000)
      this.#model.disturb(host)
      this.#server.cut.delete(host.name)
    },
    restartRegistry: async (process) => {
      this.#available.add(process)
      this.#server.restart()
    },
  }

  #play(name: string, play: (process: Process) => Promise<unknown>): void {
    const process = this.#world.pick([...this.#available])
    this.#available.delete(process)
    this.#played.push(name)
    this.#world.note(`${name} ${process.host.name}`)
    play(process).catch((error: Error) => this.#violations.push(`${name}: ${error.message}`))
  }

  /** Picks the victim of a fault, which may be in the middle of an operation. */
  #anyWorker() {
    const { host } = this.#world.pick(this.#workers)
    this.#model.disturb(host)
    return host
  }

  async #start(name = `w${++this.#names}`): Promise<void> {
    this.#expectedMembers.add(name)
    const process = await this.#retried(() => {
      this.#fleet.named(name)?.host.crash()
      return this.#fleet.start(name, 'worker', (host) => this.#model.jobOn(host))
    })
    this.#checker.watch(process)
    this.#available.add(process)
  }

  async #leave(process: Process): Promise<void> {
    const { host, cluster } = process
    const isMember = () => cluster.members().some(({ id }) => id === host.name)
    await this.#retried(async () => isMember() && cluster.leave(host.name))
    this.#expectedMembers.delete(host.name)
    await this.#shutDown(process)
  }

  /** The process lives on after its cluster is destroyed, so that jobs which were not waited for still count. */
  async #shutDown(process: Process): Promise<void> {
    this.#sabotage?.(process, this.#server)
    await process.cluster.destroy()
    await this.#wait(500)
    process.host.crash()
  }

  async #distribute(keys: readonly string[]): Promise<void> {
    await this.#retried(() => this.#monitor.cluster.distribute(keys))
    for (const key of keys) this.#model.keys.add(key)
  }

  #newKey(): string {
    return `${this.#world.pick(BEHAVIOURS)}-${++this.#names}`
  }

  #checkQuiet(): void {
    this.#model.checkQuiet(this.#workers)
    this.#checker.checkOwned(SLOTS)
    const found = this.#monitor.cluster.members().map(({ id }) => id)
    if (found.join() !== [...this.#expectedMembers].sort().join()) {
      this.#violations.push(`C21 the members are ${found.join()}`)
    }
    const died = this.#monitor.events.find(({ event }) => event.type === 'died')
    if (died && !this.#hasFaults) this.#violations.push(`C21 ${died.event.nodeId} was called dead`)
  }

  get #monitor(): Process {
    return this.#fleet.named('monitor')!
  }

  get #workers(): Process[] {
    return this.#fleet.processes.filter(({ host, worker }) => worker && !host.crashed)
  }

  /** Repeats a call that a fault has made fail, as an operator would. */
  async #retried<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        if (!this.#hasFaults) throw error
        await this.#wait(1_000)
      }
    }
  }

  #wait(mostMs: number): Promise<void> {
    return new Promise((resolve) => this.#world.after(this.#world.between(0, mostMs), resolve))
  }

  #every(periodMs: number, step: () => void): void {
    step()
    this.#world.after(periodMs, () => this.#every(periodMs, step))
  }
}
