import { wallMs } from '../../../src/core/env.ts'
import { Cluster } from '../../../src/cluster/cluster.ts'
import type { Prober } from '../../../src/cluster/health/prober.ts'
import { resolveClusterOptions } from '../../../src/cluster/options.ts'
import { RegistryState } from '../../../src/cluster/registry/state.ts'
import type { Worker } from '../../../src/cluster/work/worker.ts'
import { SkerryError } from '../../../src/core/errors.ts'
import { sleep } from '../../../src/core/sleep.ts'
import { urlOf } from '../../../src/events/members.ts'
import { COMMIT_LEVELS } from '../../../src/events/placement/commit.ts'
import { EventMembership } from '../../../src/events/server/membership.ts'
import { VirtualEnv } from './env.ts'
import { SimNetwork } from './network.ts'
import { type Life, type Running, SimNode } from './node.ts'
import { RegistryLink, type SimRegistry } from './registry-link.ts'

export interface Machine {
  readonly node: SimNode
  /** False for a member with neither worker nor consumer. */
  readonly consumes: boolean
  isRegistryAway: boolean
  isPaused: boolean
  cluster?: Cluster
  worker?: Worker
  consumer?: { close(): Promise<unknown> }
  /** The keys of the handler's last call. */
  lastBatch: readonly string[]
}

export interface Reading {
  readonly device: string
  readonly isPoison: boolean
}

const FAULTS = [
  'kill',
  'lostDisk',
  'lostZone',
  'pause',
  'partition',
  'split',
  'oneWay',
  'join',
  'plainJoin',
  'deploy',
] as const
type Fault = (typeof FAULTS)[number]

export const CHECK_MS = 5_000
const ROUNDS = 5
export const PACE = { pollMs: 8_000, lateMs: 90_000 }
export const CLUSTER = {
  slots: 16,
  leaseMs: 30_000,
  moveConcurrency: 2,
  heartbeatIntervalMs: 20_000,
}
const EXPECTED = /^SKERRY_EVENTS_(INCOMPLETE|CONSUMER_BLOCKED)$/

/**
 * Runs a shared consumer on real workers, through kills, lost disks and zones, pauses, partitions, one-way cuts, joins,
 * deploys and late keys. The seed chooses the members, their zones, the replication factor and the commit level.
 */
export abstract class ConsumerScenario {
  protected readonly env: VirtualEnv
  protected readonly network: SimNetwork
  protected readonly state: RegistryState
  protected readonly sharing
  protected readonly machines: Machine[] = []
  protected readonly acknowledged = new Set<string>()
  protected readonly report = {
    acknowledged: 0,
    ...(Object.fromEntries(FAULTS.map((fault) => [fault, 0])) as Record<Fault, number>),
  }
  /** Call it when a member is in its handler. */
  protected onCall: ((machine: Machine) => void) | undefined
  protected isPutting = true
  protected poisonOneIn = 30
  readonly #seed: number
  readonly #registry: SimRegistry
  readonly #layout
  readonly #options
  readonly #byUrl = new Map<string, SimNode>()
  readonly #problems: string[] = []

  constructor(seed: number) {
    this.#seed = seed
    const env = (this.env = new VirtualEnv(seed))
    this.network = new SimNetwork(env, this.#byUrl)
    this.state = new RegistryState('run', () => wallMs(env), true)
    this.state.agreeOnSlots(CLUSTER.slots)
    this.#registry = { state: this.state, links: new Set() }
    this.#layout = { members: 3 + env.pick(3), zones: 1 + env.pick(3), regions: 1 + env.pick(2) }
    this.sharing = {
      ...{ batchSize: env.pick(3) === 0 ? 1 : 2 + env.pick(6), maxAttempts: 2 },
      by: env.pick(4) === 0 ? undefined : 'device',
    }
    this.#options = {
      replicationFactor: 1 + env.pick(this.#layout.members),
      commitLevel: COMMIT_LEVELS[env.pick(COMMIT_LEVELS.length)]!,
      replicationStrategy: { otherZoneReplicas: env.pick(2), otherRegionReplicas: env.pick(2) },
      pageRows: 10 + env.pick(60),
      interval: 'PT5M' as const,
      sweepIntervalMs: 600_000,
    }
  }

  /** The scenario's own counts for the report. */
  protected abstract readonly counts: Record<string, number>
  /** Starts the consumer and its worker on a member. */
  protected abstract consume(machine: Machine, running: Running, worker: Worker): Promise<void>
  protected abstract isOwnError(error: unknown): boolean
  /** Checks the outcome, once the faults and the puts are over. */
  protected abstract verify(): Promise<void>
  /** Runs every {@link CHECK_MS}. */
  protected check?(): void
  protected putting?(key: string, event: Reading): void
  /** Called for a member that has died or was cut off. */
  protected interrupted?(machine: Machine): void
  /** Prolongs a fault until the consumer has got past it. */
  protected outlast?(): Promise<void>

  /** @throws at the first violation, with the seed */
  async run() {
    let isOver = false
    void this.#play()
      .catch((error: unknown) => this.fail(error))
      .finally(() => (isOver = true))
    while (!isOver && this.#problems.length === 0) {
      await this.env.advance(CHECK_MS)
      this.check?.()
      if (this.env.monotonicMs() > 7_200_000) this.fail('the run does not end')
    }
    if (this.#problems.length === 0) return { ...this.report, ...this.counts }
    throw new Error(`seed ${this.#seed}: ${this.#problems.slice(0, 3).join('\n  ')}`)
  }

  async #play(): Promise<void> {
    for (let count = 0; count < this.#layout.members; count++) await this.#add(true)
    await this.sleep(60_000)
    void this.#keepPutting()
    for (let round = 0; round < ROUNDS; round++) await this.#round()
    this.isPutting = false
    await this.sleep(100_000)
    await this.verify()
  }

  async #round(): Promise<void> {
    const env = this.env
    const fault = FAULTS[env.pick(FAULTS.length)]!
    this.report[fault]++
    // A stop tries to save only once, so a lost message would repeat its batch.
    this.network.loss = fault === 'deploy' ? 0 : env.pick(2) * 0.03
    const machine = await this.#victim()
    const forMs = env.random() * 180_000
    if (fault === 'join') await this.#add(env.pick(3) > 0)
    else if (fault === 'plainJoin') await this.#joinWithoutEvents(machine)
    else if (fault === 'pause') await this.#pause(machine, forMs)
    else if (fault === 'partition') await this.#partition(machine, forMs)
    else if (fault === 'split' || fault === 'oneWay') await this.#cut(machine, fault, forMs)
    else await this.#restart(machine, fault, forMs)
    this.network.heal()
    await this.sleep(20_000 + env.random() * 40_000)
    // The guarantee covers one lost disk at a time.
    await this.until(() => this.machines.every(({ node }) => !node.running!.log.isRefilling))
  }

  /** Mostly picks a member that is in its handler, or saves its progress. */
  async #victim(): Promise<Machine> {
    const env = this.env
    if (env.pick(4) === 0) return this.machines[env.pick(this.machines.length)]!
    const machine = await new Promise<Machine>((resolve) => (this.onCall = resolve))
    await this.sleep(env.random() * 200)
    return machine
  }

  async #pause(machine: Machine, forMs: number): Promise<void> {
    machine.node.running!.life.pause(forMs)
    machine.isPaused = true
    this.interrupted?.(machine)
    await this.sleep(forMs)
    machine.isPaused = false
  }

  /** Cuts a member off from its peers, from the registry, or from both. */
  async #partition(machine: Machine, forMs: number): Promise<void> {
    const kind = this.env.pick(3)
    if (kind !== 0) this.#separate([machine])
    machine.isRegistryAway = kind !== 1
    await this.#endure(forMs)
    this.interrupted?.(machine)
    machine.isRegistryAway = false
  }

  /** Splits the members in two, or stops one's calls to or from some others. All still reach the registry. */
  async #cut(machine: Machine, fault: Fault, forMs: number): Promise<void> {
    const env = this.env
    const others = this.machines.filter((one) => one !== machine)
    const some = others.filter(() => env.pick(3) === 0)
    if (fault === 'split') this.#separate([machine, ...some])
    else {
      const isOutgoing = env.pick(2) === 0
      for (const other of others.filter((one) => !some.includes(one))) {
        if (isOutgoing) this.network.cut(machine.node.id, addressOf(other.node.id))
        else this.network.cut(other.node.id, addressOf(machine.node.id))
      }
    }
    await this.#endure(forMs)
    for (const one of this.machines.filter((each) => this.#isCutOff(each))) this.interrupted?.(one)
  }

  #separate(machines: readonly Machine[]): void {
    const names = machines.flatMap(({ node }) => [node.id, addressOf(node.id)])
    this.network.partition(new Map(names.map((name) => [name, 1])))
  }

  async #restart(machine: Machine, fault: Fault, forMs: number): Promise<void> {
    const isInZone = ({ node }: Machine) => node.place.zone === machine.node.place.zone
    const victims = fault === 'lostZone' ? this.machines.filter(isInZone) : [machine]
    if (fault === 'deploy') await Promise.all([machine.consumer?.close(), machine.worker?.stop()])
    else for (const victim of victims) this.interrupted?.(victim)
    for (const { node } of victims) node.crash()
    await this.#endure(10 + forMs / 2)
    if (fault === 'lostDisk') await machine.node.wipe()
    for (const victim of victims) await this.#start(victim)
  }

  /** Lets a fault last. Half of them last until the events that wait by then are handled, or are checked as paused. */
  async #endure(forMs: number): Promise<void> {
    await this.sleep(forMs)
    if (this.env.pick(2) === 0) return
    this.network.loss = 0
    await this.sleep(60_000)
    await this.outlast?.()
  }

  /** Adds programs that only answer health checks. */
  async #joinWithoutEvents({ cluster }: Machine): Promise<void> {
    for (let count = 1 + this.env.pick(3); count > 0; count--) {
      const id = `plain${count}`
      await cluster!.join({ id, address: id, port: 1, keepsEvents: false })
    }
    await this.#endure(0)
  }

  async #add(consumes: boolean): Promise<void> {
    const index = this.machines.length
    const zone = index % this.#layout.zones
    const place = { zone: `z${zone}`, region: `r${zone % this.#layout.regions}` }
    const node = new SimNode(this.env, index, place)
    const machine: Machine = {
      node,
      consumes,
      isRegistryAway: false,
      isPaused: false,
      lastBatch: [],
    }
    this.#byUrl.set(addressOf(node.id), node)
    this.machines.push(machine)
    await this.#start(machine)
  }

  async #start(machine: Machine): Promise<void> {
    const [{ id }, options] = [machine.node, this.#options]
    const transport = this.network.transport.bind(this.network, id)
    const running = await machine.node.start(options, transport)
    const { life, log, hints, coordinator } = running
    const failed = (error: unknown) => {
      const isExpected =
        this.isOwnError(error) || (error instanceof SkerryError && EXPECTED.test(error.code))
      if (!isExpected) this.fail(error)
    }
    coordinator.on('error', failed)
    const parts = { env: life, id, options, coordinator, log, hints, failed }
    const membership = new EventMembership({ ...parts, isRegistryElsewhere: true })
    const cluster = new Cluster({
      ...{ env: life, prober: this.#prober(id, life), options: resolveClusterOptions(CLUSTER, id) },
      registry: new RegistryLink(this.#registry, life, () => machine.isRegistryAway),
    })
    machine.cluster = cluster
    membership.follow(cluster, () => machine.isRegistryAway)
    await cluster.start()
    await cluster.join({ id, address: id, port: 1, ...machine.node.place })
    membership.joined()
    machine.lastBatch = []
    if (!machine.consumes) return
    machine.worker = cluster.worker(id)
    await this.consume(machine, running, machine.worker)
  }

  #prober(from: string, life: Life): Prober {
    const probe: Prober['probe'] = async (url, timeoutMs) => {
      const { hostname } = new URL(url)
      const machine = this.machine(hostname)
      const answers = !machine || (machine.node.isUp && !machine.isPaused)
      if (answers && this.reaches(from, hostname)) return { outcome: 'alive', tookMs: 0 }
      await sleep(life, timeoutMs)
      return { outcome: 'missed', tookMs: timeoutMs }
    }
    return { probe, close: () => undefined }
  }

  /** A lost disk may have had the only replica. */
  protected isLost(key: string): boolean {
    return !this.machines.some(({ node }) => node.holds(key))
  }

  protected async verifyNoLag(): Promise<void> {
    const consumers = () => this.machines.flatMap(({ node }) => node.running!.coordinator.consumers)
    if (!(await this.until(() => consumers().every(({ lagMs }) => lagMs === 0))))
      this.fail('a member lags though all is handled')
  }

  protected machine(id: string): Machine | undefined {
    return this.machines.find(({ node }) => node.id === id)
  }

  protected reaches(from: string, to: string): boolean {
    return from === to || this.network.reaches(from, addressOf(to))
  }

  #isCutOff({ node }: Machine): boolean {
    const reached = this.machines.filter((one) => this.reaches(node.id, one.node.id))
    return 2 * reached.length <= this.machines.length
  }

  async #keepPutting(): Promise<void> {
    const env = this.env
    for (; this.isPutting; await this.sleep(env.random() * 40_000)) {
      const { running } = this.machines[env.pick(this.machines.length)]!.node
      if (!running) continue
      const events = Array.from({ length: 1 + env.pick(8) }, () => ({
        key: running.generateKey(),
        event: { device: `d${env.pick(12)}`, isPoison: env.pick(this.poisonOneIn) === 0 },
      }))
      const put = async () => {
        for (const { key, event } of events) this.putting?.(key, event)
        for (const [at, { status }] of (await running.coordinator.putMany(events)).entries())
          if (status === 'fulfilled') this.acknowledged.add(events[at]!.key)
        this.report.acknowledged = this.acknowledged.size
      }
      const lateMs = env.pick(4) === 0 ? env.random() * 90_000 : 0
      running.life.setTimer(lateMs, () => void put().catch((error: unknown) => this.fail(error)))
    }
  }

  /** Resolves to false if the condition is not met in time. */
  protected async until(isMet: () => boolean, withinMs = 300_000): Promise<boolean> {
    for (let ms = 0; ms < withinMs && !isMet(); ms += CHECK_MS) await this.sleep(CHECK_MS)
    return isMet()
  }

  protected sleep(durationMs: number): Promise<void> {
    return sleep(this.env, durationMs)
  }

  protected fail(problem: unknown): void {
    this.#problems.push(problem instanceof Error ? (problem.stack ?? '') : String(problem))
  }
}

function addressOf(id: string): string {
  return urlOf({ address: id, port: 1 })
}
