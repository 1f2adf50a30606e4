import { Cluster } from '../../../src/cluster/cluster.ts'
import type { ClusterEvent } from '../../../src/cluster/view/events.ts'
import { resolveClusterOptions } from '../../../src/cluster/options.ts'
import type { ClusterOptions } from '../../../src/cluster/options.ts'
import type { Prober, ProbeResult } from '../../../src/cluster/health/prober.ts'
import type { JobFunction } from '../../../src/cluster/work/jobs.ts'
import type { Worker } from '../../../src/cluster/work/worker.ts'
import type { RegistryServer } from './registry.ts'
import { Host } from './world.ts'
import type { World } from './world.ts'

export const INTERVAL_MS = 2_000
export const TIMEOUT_MS = 500
export const MAX_FAILURES = 3
export const LEASE_MS = 3_000

const TIMING: ClusterOptions = {
  heartbeatIntervalMs: INTERVAL_MS,
  heartbeatTimeoutMs: TIMEOUT_MS,
  heartbeatMaxFailures: MAX_FAILURES,
  leaseMs: LEASE_MS,
  handoverTimeoutMs: LEASE_MS,
}

export interface Process {
  readonly host: Host
  readonly cluster: Cluster
  /** The part of the process that runs jobs; undefined if the process only runs health checks. */
  worker: Worker | undefined
  readonly events: { at: number; event: ClusterEvent }[]
}

export class Fleet {
  readonly world: World
  readonly server: RegistryServer
  readonly processes: Process[] = []
  readonly #slots: number
  readonly #timing: ClusterOptions
  /** The pairs of monitor and member between which health checks are lost, as `monitor→member`. */
  readonly cut = new Set<string>()
  /** Members whose health check accepts connections but never responds. */
  readonly hung = new Set<string>()
  /** Probability that a health check of a crashed process is refused at once. Otherwise it times out. */
  refused = 0.5
  /** The time of each member's last outage. A member may be declared dead only shortly after an outage. */
  readonly impairedAt = new Map<string, number>()
  readonly failures: string[] = []

  /** @param timing intervals and timeouts; short by default, so that a run has many events */
  constructor(world: World, server: RegistryServer, slots: number, timing = TIMING) {
    this.world = world
    this.server = server
    this.#slots = slots
    this.#timing = timing
  }

  /**
   * Starts a simulated process called `name`. A monitor runs health checks; a worker runs a member's jobs.
   * @param jobOn makes the worker's job function; without it, the worker only listens for events
   */
  async start(
    name: string,
    kind: 'monitor' | 'worker',
    jobOn?: (host: Host) => JobFunction,
  ): Promise<Process> {
    const host = new Host(this.world, name)
    const options = resolveClusterOptions(
      {
        id: name,
        monitor: kind === 'monitor',
        ...this.#timing,
        slots: this.#slots,
        moveConcurrency: 8,
      },
      name,
    )
    const registry = this.server.clientFor(host)
    const prober = this.#prober(host)
    const cluster = new Cluster({ env: host.env, registry, prober, options })
    const process: Process = { host, cluster, worker: undefined, events: [] }
    this.processes.push(process)
    this.#listen(process)
    await cluster.start()
    if (kind === 'worker') {
      await cluster.join({ id: name, address: 'simulated', port: 1, path: `/${name}` })
      process.worker = cluster.worker(name)
      process.worker.on('revoked', ({ waitUntil }) => waitUntil(this.#finishWork(host)))
      await (jobOn ? process.worker.run(jobOn(host)) : process.worker.start())
    }
    return process
  }

  named(name: string): Process | undefined {
    return this.processes.findLast(({ host }) => host.name === name)
  }

  get monitors(): Process[] {
    return this.processes.filter(({ host, worker }) => !host.crashed && worker === undefined)
  }

  /**
   * Records the members that may now rightly be declared dead. A member qualifies if it does not respond, or if no
   * working monitor can reach it.
   */
  watchImpairments(): void {
    const names = new Set(this.processes.map(({ host }) => host.name))
    for (const name of names) {
      const isCut = ({ host }: Process): boolean => this.cut.has(`${host.name}→${name}`)
      const vouchers = this.monitors.filter((process) => !isCut(process) && this.#canVouch(process))
      const mayDie = this.monitors.some(isCut) && vouchers.length === 0
      if (!this.#answers(name) || mayDie) this.impairedAt.set(name, this.world.now)
    }
  }

  #canVouch({ host }: Process): boolean {
    const { cut, up, faults } = this.server
    return host.running && up && faults.loss === 0 && !cut.has(host.name)
  }

  #answers(name: string): boolean {
    return this.named(name)?.host.running === true && !this.hung.has(name)
  }

  #listen({ host, cluster, events }: Process): void {
    const types = ['joined', 'suspect', 'died', 'revived', 'left', 'draining'] as const
    for (const type of types) {
      cluster.on(type, (event) => {
        events.push({ at: this.world.now, event })
        this.world.note(`${this.world.now.toFixed(3)} ${host.name} ${type} ${event.nodeId}`)
      })
    }
    cluster.on('error', ({ error }) => {
      if (!error.message.includes('registry')) this.failures.push(`${host.name}: ${error.message}`)
    })
  }

  /** Waits for a random time, as a job does that finishes before it is handed to another worker. */
  async #finishWork(host: Host): Promise<void> {
    await new Promise<void>((resolve) => host.after(this.world.between(0, 200), resolve))
  }

  #prober(host: Host): Prober {
    const probe = (url: string, timeoutMs: number): Promise<ProbeResult> =>
      new Promise((resolve) => {
        const name = new URL(url).pathname.slice(1)
        const answer = (outcome: 'alive' | 'missed', tookMs: number): void =>
          host.after(tookMs, () => resolve({ outcome, tookMs }))
        const lost = this.cut.has(`${host.name}→${name}`) || this.hung.has(name)
        const target = this.named(name)?.host
        if (lost || target === undefined) return answer('missed', timeoutMs)
        if (target.crashed) return answer('missed', this.world.chance(this.refused) ? 1 : timeoutMs)
        // A paused process answers once resumed, unless the probe has timed out.
        host.after(timeoutMs, () => resolve({ outcome: 'missed', tookMs: timeoutMs }))
        this.world.after(this.world.between(0.2, 3), () =>
          target.deliver(() => answer('alive', this.world.between(0.2, 3))),
        )
      })
    return { probe, close: () => {} }
  }
}
