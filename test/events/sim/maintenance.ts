import { type Member, newMember } from '../../../src/cluster/member.ts'
import type { SavedRoster } from '../../../src/cluster/view/roster.ts'
import { SkerryError } from '../../../src/core/errors.ts'
import { sleep } from '../../../src/core/sleep.ts'
import { urlOf } from '../../../src/events/members.ts'
import { quorum } from '../../../src/events/placement/commit.ts'
import { diagnoseEvents } from '../../../src/events/server/findings.ts'
import { EventMembership } from '../../../src/events/server/membership.ts'
import { VirtualEnv } from './env.ts'
import { SimNetwork } from './network.ts'
import { SimNode } from './node.ts'
import { isPlaced } from './placed.ts'

export interface MaintenanceReport {
  acknowledged: number
  added: number
  /** Machines that were replaced by an empty one at their address, under the same id and under a new one. */
  replaced: number
  renamed: number
  decommissioned: number
  /** Runs of a decommission that failed or were cut short, and were repeated. */
  interrupted: number
}

/** A node with its address, whether it still exists or not. Each has disks of its own. */
interface Machine {
  readonly node: SimNode
  readonly address: string
  /** Each address has two ports, so that two members at one machine need not look alike. */
  readonly port: number
  /** Passes on the state of the registry to its current run. */
  hear: (roster: SavedRoster) => void
}

const PROCEDURES = 5
const PUT_MS = 600
const MAX_LAG_MS = 1_500
const MAX_WAIT_MS = 1_800_000
const LEVELS = ['ONE', 'QUORUM', 'QUORUM', 'ALL'] as const

/**
 * Plays an operator who adds, replaces and decommissions machines while puts go on, messages are lost and nodes
 * restart. The operator goes on to the next machine as soon as any node reports no finding. Each node hears of changes
 * late.
 * - A put is acknowledged only once as many distinct disks have it as its level needs.
 * - Once a node reports no finding after a replacement, the earlier events have all their replicas.
 * - Once a decommission succeeds, the other disks have all replicas of the node's events, in the right zones.
 * - In the end, a scan returns each acknowledged event, unless its only disk was destroyed by a replacement.
 */
export class MaintenanceScenario {
  readonly #seed: number
  readonly #env: VirtualEnv
  readonly #network: SimNetwork
  readonly #options
  readonly #byUrl = new Map<string, SimNode>()
  readonly #all: Machine[] = []
  readonly #machines = new Set<Machine>()
  readonly #members = new Map<string, Member>()
  readonly #acknowledged = new Set<string>()
  /** The events that one disk alone had when that was replaced. */
  readonly #forfeited = new Set<string>()
  readonly #keys: string[] = []
  readonly #problems: string[] = []
  readonly #report = {
    ...{ acknowledged: 0, added: 0, replaced: 0, renamed: 0, decommissioned: 0, interrupted: 0 },
  }
  #version = 0
  #isPutting = false

  constructor(seed: number) {
    this.#seed = seed
    const env = (this.#env = new VirtualEnv(seed))
    this.#network = new SimNetwork(env, this.#byUrl)
    this.#options = {
      replicationFactor: 1 + env.pick(3),
      replicationStrategy: { otherZoneReplicas: env.pick(3), otherRegionReplicas: 0 },
      ...{ pageRows: 5 + env.pick(40), putTimeoutMs: 3_000, replicaTimeoutMs: 500 },
      ...{ retryIntervalMs: 2_000, sweepIntervalMs: 60_000 },
    }
  }

  /** @throws at the first violation, with the seed */
  async run(): Promise<MaintenanceReport> {
    let isOver = false
    void this.#play()
      .catch((error: unknown) => this.#fail(error))
      .finally(() => (isOver = true))
    while (!isOver && this.#problems.length === 0) await this.#env.advance(1_000)
    if (this.#problems.length === 0) return this.#report
    throw new Error(`seed ${this.#seed}: ${this.#problems.slice(0, 3).join('\n  ')}`)
  }

  async #play(): Promise<void> {
    const { replicationFactor } = this.#options
    for (let count = replicationFactor + this.#env.pick(2); count > 0; count--) await this.#add()
    await this.#untilWell()
    this.#isPutting = true
    void this.#keepPutting()
    for (let step = 0; step < PROCEDURES; step++) {
      this.#network.loss = this.#env.pick(2) * 0.03
      await this.#sleep(5_000)
      const dice = this.#env.pick(5)
      if (dice === 0) await this.#add().then(() => this.#report.added++)
      else if (dice < 3 && replicationFactor > 1) await this.#replace(dice === 1)
      else await this.#decommission()
    }
    this.#network.heal()
    this.#isPutting = false
    await this.#sleep(150_000)
    await this.#untilWell()
    await this.#checkScan()
  }

  #add(): Promise<Machine> {
    const place = { zone: `z${this.#env.pick(3)}`, region: '' }
    const at = this.#all.length
    return this.#install(new SimNode(this.#env, at, place), `host-${at}`, 1)
  }

  async #install(node: SimNode, address: string, port: number): Promise<Machine> {
    const machine: Machine = { node, address, port, hear: () => undefined }
    this.#all.push(machine)
    this.#machines.add(machine)
    // All ports of an address lead to the machine that is there now.
    for (const one of [1, 2]) this.#byUrl.set(urlOf({ address, port: one }), node)
    await this.#start(machine)
    return machine
  }

  async #start(machine: Machine): Promise<void> {
    const { node, address, port } = machine
    const { id } = node
    const transport = this.#network.transport.bind(this.#network, id)
    const { life, log, hints, coordinator } = await node.start(this.#options, transport)
    const failed = (error: unknown) => this.#fail(error)
    coordinator.on('error', failed)
    const options = this.#options
    const parts = { env: life, id, options, coordinator, log, hints, failed }
    const membership = new EventMembership({ ...parts, isRegistryElsewhere: true })
    membership.follow({
      keepRoster: (_saved, save) => {
        let heard = 0
        machine.hear = (roster) => {
          if (roster.version > heard && !life.isOver) save(roster)
          heard = Math.max(heard, roster.version)
        }
      },
    })
    machine.hear(this.#roster)
    this.#members.set(id, newMember({ id, address, port, ...node.place }, this.#version + 1))
    this.#publish()
    machine.hear(this.#roster)
    membership.joined()
  }

  get #roster(): SavedRoster {
    return { life: 'one', version: this.#version, members: [...this.#members.values()] }
  }

  #publish(): void {
    this.#version++
    const roster = this.#roster
    for (const machine of this.#machines) {
      this.#env.setTimer(this.#env.random() * MAX_LAG_MS, () => machine.hear(roster))
    }
  }

  #destroy(machine: Machine): void {
    machine.node.crash()
    this.#machines.delete(machine)
  }

  async #replace(keepsId: boolean): Promise<void> {
    await this.#untilWell()
    const old = this.#any()
    const { id, place } = old.node
    this.#destroy(old)
    const earlier = [...this.#acknowledged]
    for (const key of this.#keys) if (this.#holders(key).length === 0) this.#forfeited.add(key)
    await this.#sleep(this.#env.random() * 2_000)
    const node = new SimNode(this.#env, this.#all.length, place, keepsId ? id : undefined)
    await this.#install(node, old.address, keepsId ? old.port : 1 + this.#env.pick(2))
    this.#report[keepsId ? 'replaced' : 'renamed']++
    if (!keepsId) {
      // No health check has noticed yet, and meanwhile another node restarts.
      await this.#restart(this.#any(), 5_000)
      this.#members.delete(id)
      this.#publish()
    }
    await this.#untilWell()
    for (const key of earlier) this.#checkReplicas(key, 'all was well')
  }

  async #decommission(): Promise<void> {
    const machine = this.#any()
    if (this.#machines.size <= this.#options.replicationFactor) {
      await this.#sleep(MAX_LAG_MS)
      if (await this.#tryDecommission(machine)) this.#fail('a decommission left too few nodes')
      await this.#add()
    }
    for (let tries = 0; ; tries++) {
      if (tries === 50) throw new Error('a decommission fails again and again')
      const running = this.#tryDecommission(machine)
      const victim = this.#env.pick(4) === 0 ? [machine, this.#any()][this.#env.pick(2)] : undefined
      const restarting =
        victim && this.#sleep(this.#env.random() * 400).then(() => this.#restart(victim, 1_000))
      // The command of a node that has crashed never ends.
      const cut = victim === machine ? restarting!.then(() => false) : running
      const isDone = await Promise.race([running, cut])
      await restarting
      if (isDone) break
      this.#report.interrupted++
      await this.#sleep(1_000)
    }
    this.#members.delete(machine.node.id)
    this.#publish()
    this.#destroy(machine)
    for (const key of this.#keys) {
      if (machine.node.holds(key)) this.#checkReplicas(key, 'a decommission succeeded', true)
    }
    this.#report.decommissioned++
  }

  #tryDecommission({ node }: Machine): Promise<boolean> {
    return node.running!.coordinator.decommission().then(
      () => true,
      (error: unknown) => {
        if (!(error instanceof SkerryError)) throw error
        return false
      },
    )
  }

  async #restart(machine: Machine, downMs: number): Promise<void> {
    machine.node.crash()
    await this.#sleep(downMs)
    await this.#start(machine)
  }

  /** Waits until the last change is known everywhere, and one node has no finding. */
  async #untilWell(): Promise<void> {
    await this.#sleep(MAX_LAG_MS + 600)
    const { id, running } = this.#any().node
    const findings = () => diagnoseEvents(id, running!.coordinator.status(), 0).findings!
    for (let waitedMs = 0; findings().length > 0; waitedMs += 200) {
      if (waitedMs > MAX_WAIT_MS) throw new Error(`${id} stays unwell: ${findings()[0]!.says}`)
      await this.#sleep(200)
    }
  }

  async #keepPutting(): Promise<void> {
    for (; this.#isPutting; await this.#sleep(this.#env.random() * PUT_MS)) {
      const { running } = this.#any().node
      if (!running) continue
      const [key, level] = [running.generateKey(), LEVELS[this.#env.pick(LEVELS.length)]!]
      this.#keys.push(key)
      running.coordinator.put(key, { key }, level).then(
        ({ replicas }) => this.#checkAcknowledgement(key, level, replicas),
        (error: unknown) => error instanceof SkerryError || this.#fail(error),
      )
    }
  }

  #checkAcknowledgement(key: string, level: (typeof LEVELS)[number], replicas: readonly string[]) {
    const { replicationFactor } = this.#options
    const needed = { ONE: 1, QUORUM: quorum(replicationFactor), ALL: replicationFactor }[level]
    const disks = this.#all.filter(({ node }) => node.holds(key)).length
    if (disks < Math.max(needed, replicas.length)) {
      this.#fail(
        `${key} was acknowledged at ${level} by ${replicas.join()}, and is on ${disks} disks`,
      )
    }
    this.#acknowledged.add(key)
    this.#report.acknowledged++
  }

  #checkReplicas(key: string, when: string, inZones = false): void {
    const holders = this.#holders(key)
    if (holders.length === 0 && this.#forfeited.has(key)) return
    const nodes = [...this.#machines].map(({ node }) => node)
    const isInZones = isPlaced(key, holders, { ...this.#options, nodes })
    if (holders.length >= this.#options.replicationFactor && (isInZones || !inZones)) return
    const places = holders.map(({ id, place }) => `${id} in ${place.zone}`)
    this.#fail(`${when}, but ${key} is on [${places.join()}]`)
  }

  async #checkScan(): Promise<void> {
    const seen = new Set<string>()
    for await (const { key } of this.#any().node.running!.coordinator.scan()) seen.add(key)
    for (const key of this.#acknowledged) {
      if (!seen.has(key) && !this.#forfeited.has(key)) this.#fail(`the last scan lacks ${key}`)
      this.#checkReplicas(key, 'all work is over', true)
    }
  }

  #holders(key: string): SimNode[] {
    return [...this.#machines].flatMap(({ node }) => (node.holds(key) ? node : []))
  }

  #any(): Machine {
    return [...this.#machines][this.#env.pick(this.#machines.size)]!
  }

  #sleep(durationMs: number): Promise<void> {
    return sleep(this.#env, durationMs)
  }

  #fail(problem: unknown): void {
    this.#problems.push(problem instanceof Error ? (problem.stack ?? '') : String(problem))
  }
}
