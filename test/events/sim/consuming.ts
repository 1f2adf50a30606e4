import { type Member, newMember } from '../../../src/cluster/member.ts'
import type { SavedRoster } from '../../../src/cluster/view/roster.ts'
import { SkerryError } from '../../../src/core/errors.ts'
import { sleep } from '../../../src/core/sleep.ts'
import { urlOf } from '../../../src/events/members.ts'
import type { StoredEvent } from '../../../src/events/reading/reader.ts'
import { EventMembership } from '../../../src/events/server/membership.ts'
import { VirtualEnv } from './env.ts'
import { SimNetwork } from './network.ts'
import { SimNode } from './node.ts'

interface Machine {
  readonly node: SimNode
  isRegistryAway: boolean
  /** Joins the cluster if need be, and reads the registry. Does nothing while that is away. */
  refresh: () => void
}

const ROUNDS = 3
const PUT_MS = 30_000
/** Long enough for an interval of five minutes to close, so that a consumer may move its position past it. */
const ABSENCE_MS = 900_000
const PACE = { pollMs: 8_000, lateMs: 90_000 }

/**
 * Restarts the node of a consumer while puts go on, members are added, and the registry is away for some or all of the
 * earlier members. Each start passes a new `from`, as a program does that wants only new events.
 * - Each acknowledged event is handled.
 * - An event is handled again only if it was in the last call of the handler before a crash.
 * - A scan is whole or fails, provided that an answering node knows all members.
 */
export class ConsumingScenario {
  readonly #seed: number
  readonly #env: VirtualEnv
  readonly #network: SimNetwork
  readonly #options
  readonly #batchSize: number
  readonly #byUrl = new Map<string, SimNode>()
  readonly #machines: Machine[] = []
  readonly #members = new Map<string, Member>()
  readonly #acknowledged = new Set<string>()
  readonly #handled = new Set<string>()
  readonly #repeatable = new Set<string>()
  readonly #problems: string[] = []
  readonly #report = { acknowledged: 0, restarts: 0, added: 0, repeated: 0, refusedScans: 0 }
  #lastBatch: readonly StoredEvent[] = []
  /** Called by the handler, before its progress is saved. */
  #onHandled: (() => void) | undefined
  #version = 0
  #isPutting = true

  constructor(seed: number) {
    this.#seed = seed
    const env = (this.#env = new VirtualEnv(seed))
    this.#network = new SimNetwork(env, this.#byUrl)
    this.#batchSize = env.pick(2) === 0 ? 1 : 2 + env.pick(20)
    this.#options = {
      ...{ replicationFactor: 1 + env.pick(2), pageRows: 10 + env.pick(40) },
      ...{ interval: 'PT5M' as const, sweepIntervalMs: 600_000 },
    }
  }

  /** @throws at the first violation, with the seed */
  async run() {
    let isOver = false
    void this.#play()
      .catch((error: unknown) => this.#fail(error))
      .finally(() => (isOver = true))
    while (!isOver && this.#problems.length === 0) await this.#env.advance(10_000)
    if (this.#problems.length === 0) return this.#report
    throw new Error(`seed ${this.#seed}: ${this.#problems.slice(0, 3).join('\n  ')}`)
  }

  async #play(): Promise<void> {
    await this.#addZone()
    this.#consume()
    // The clocks differ, and the consumer wants no key below its own first one.
    await this.#sleep(5_000)
    void this.#keepPutting()
    for (let round = 0; round < ROUNDS; round++) await this.#round()
    this.#isPutting = false
    await this.#sleep(3 * PACE.lateMs)
    for (const key of this.#acknowledged) {
      if (!this.#handled.has(key)) this.#fail(`${key} was acknowledged, and never handled`)
    }
  }

  async #round(): Promise<void> {
    const [env, own] = [this.#env, this.#machines[0]!]
    this.#network.loss = env.pick(2) * 0.03
    await this.#sleep(env.random() * 60_000)
    const restarts = env.pick(4) > 0
    if (restarts) await this.#crash(own)
    const areAllOutdated = env.pick(2) === 0
    for (const machine of areAllOutdated ? this.#machines : [own]) machine.isRegistryAway = true
    if (env.pick(3) > 0) await this.#addZone()
    await this.#sleep(env.pick(3) === 0 ? 30_000 : ABSENCE_MS)
    for (const machine of this.#machines) machine.isRegistryAway = true
    this.#network.heal()
    if (restarts) {
      await this.#start(own)
      this.#consume()
    }
    if (!areAllOutdated) await this.#checkScan(own)
    await this.#sleep(env.random() * 2 * PACE.lateMs)
    for (const machine of this.#machines) {
      machine.isRegistryAway = false
      machine.refresh()
    }
  }

  async #crash({ node }: Machine): Promise<void> {
    if (this.#env.pick(2) === 0) {
      const handling = new Promise<void>((resolve) => (this.#onHandled = resolve))
      await Promise.race([handling, this.#sleep(PUT_MS)])
    }
    node.crash()
    for (const { key } of this.#lastBatch) this.#repeatable.add(key)
    this.#report.restarts++
  }

  /** Adds a zone that can hold all replicas of its own events. */
  async #addZone(): Promise<void> {
    const place = { zone: `z${this.#machines.length}`, region: '' }
    for (let count = 0; count < 2; count++) {
      const node = new SimNode(this.#env, this.#machines.length, place)
      const machine: Machine = { node, isRegistryAway: false, refresh: () => undefined }
      this.#byUrl.set(urlOf({ address: node.id, port: 1 }), node)
      await this.#start(machine)
      this.#machines.push(machine)
      this.#report.added++
    }
  }

  async #start(machine: Machine): Promise<void> {
    const [{ node }, options] = [machine, this.#options]
    const { id } = node
    const transport = this.#network.transport.bind(this.#network, id)
    const { life, log, hints, coordinator } = await node.start(options, transport)
    const failed = (error: unknown) => void (isIncomplete(error) || this.#fail(error))
    coordinator.on('error', failed)
    const parts = { env: life, id, options, coordinator, log, hints, failed }
    const membership = new EventMembership({ ...parts, isRegistryElsewhere: true })
    let hasJoined = false
    const keepRoster = (_saved: unknown, save: (roster: SavedRoster) => void) => {
      machine.refresh = () => {
        if (machine.isRegistryAway || life.isOver) return
        if (!hasJoined) this.#register(node)
        save({ life: 'one', version: this.#version, members: [...this.#members.values()] })
        if (!hasJoined) membership.joined()
        hasJoined = true
      }
    }
    membership.follow({ keepRoster }, () => machine.isRegistryAway)
    machine.refresh()
  }

  #register({ id, place }: SimNode): void {
    this.#members.set(id, newMember({ id, address: id, port: 1, ...place }, ++this.#version))
    for (const machine of this.#machines) {
      this.#env.setTimer(this.#env.random() * 1_500, () => machine.refresh())
    }
  }

  #consume(): void {
    const { coordinator, generateKey } = this.#machines[0]!.node.running!
    const [options, batchSize] = [{ ...PACE, from: generateKey() }, this.#batchSize]
    if (batchSize === 1) coordinator.consume('billing', (event) => this.#handle([event]), options)
    else coordinator.consumeBatches('billing', this.#handle.bind(this), { ...options, batchSize })
  }

  #handle(batch: readonly StoredEvent[]): void {
    if (batch.length > this.#batchSize) this.#fail(`a batch has ${batch.length} events`)
    for (const { key } of batch) {
      if (this.#repeatable.delete(key)) this.#report.repeated++
      else if (this.#handled.has(key)) this.#fail(`${key} was handled twice without a crash`)
      this.#handled.add(key)
    }
    this.#lastBatch = batch
    this.#onHandled?.()
  }

  async #keepPutting(): Promise<void> {
    for (; this.#isPutting; await this.#sleep(this.#env.random() * PUT_MS)) {
      const { running } = this.#machines[this.#env.pick(this.#machines.length)]!.node
      if (!running) continue
      const key = running.generateKey()
      // Some events arrive too late for the polls.
      running.life.setTimer(this.#env.pick(5) === 0 ? this.#env.random() * 100_000 : 0, () => {
        running.coordinator.put(key, { key }).then(
          () => (this.#report.acknowledged = this.#acknowledged.add(key).size),
          (error: unknown) => error instanceof SkerryError || this.#fail(error),
        )
      })
    }
  }

  async #checkScan({ node }: Machine): Promise<void> {
    const lacking = new Set(this.#acknowledged)
    try {
      for await (const { key } of node.running!.coordinator.scan()) lacking.delete(key)
      if (lacking.size > 0) this.#fail(`a scan succeeded without ${lacking.size} events`)
    } catch (error) {
      if (!isIncomplete(error)) throw error
      this.#report.refusedScans++
    }
  }

  #sleep(durationMs: number): Promise<void> {
    return sleep(this.#env, durationMs)
  }

  #fail(problem: unknown): void {
    this.#problems.push(problem instanceof Error ? (problem.stack ?? '') : String(problem))
  }
}

function isIncomplete(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_EVENTS_INCOMPLETE'
}
