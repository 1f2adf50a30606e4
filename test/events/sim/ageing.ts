import { wallMs } from '../../../src/core/env.ts'
import { SkerryError } from '../../../src/core/errors.ts'
import { keyAt } from '../../../src/events/log/key.ts'
import { VirtualEnv } from './env.ts'
import { SimNetwork } from './network.ts'
import { SimNode, type SimNodeOptions } from './node.ts'

const MINUTE_MS = 60_000
const RETENTION_MS = 60 * MINUTE_MS
const STEPS = 40

export interface AgeingReport {
  readonly seed: number
  readonly nodes: number
  readonly puts: number
  readonly dropped: number
  readonly faults: number
}

/**
 * Tests the retention of events on nodes that crash, stay away, have wrong clocks and lose messages. Events within the
 * retention period must stay, and deleted events must never return. Events stored on a majority must be exported before
 * their deletion.
 */
export class AgeingScenario {
  readonly #seed: number
  readonly #env: VirtualEnv
  readonly #nodes = new Map<string, SimNode>()
  readonly #network: SimNetwork
  readonly #replicationFactor: number
  readonly #keys = new Set<string>()
  /** Keys of the events acknowledged at level QUORUM. Retention must export these events before deleting them. */
  readonly #onMajority = new Set<string>()
  readonly #exported = new Set<string>()
  /** The highest retention cutoff seen on each node. A node has deleted all events with keys below its cutoff. */
  readonly #starts = new Map<string, string>()
  #faults = 0

  constructor(seed: number) {
    this.#seed = seed
    this.#env = new VirtualEnv(seed)
    this.#network = new SimNetwork(this.#env, this.#nodes)
    this.#replicationFactor = 1 + this.#env.pick(3)
  }

  /** @throws at the first violation, with the seed */
  async run(): Promise<AgeingReport> {
    const count = this.#replicationFactor + 1 + this.#env.pick(2)
    for (let index = 0; index < count; index++) {
      const node = new SimNode(this.#env, index, { zone: `z${index % 2}`, region: 'r' })
      this.#nodes.set(node.id, node)
    }
    for (const node of this.#all) await this.#start(node)
    for (let step = 0; step < STEPS; step++) {
      this.#injectFault()
      for (let put = this.#env.pick(3); put > 0; put--) this.#put()
      await this.#env.advance(this.#env.random() * 10 * MINUTE_MS)
      await this.#check()
    }
    await this.#heal()
    const report = this.#settled()
    await this.#checkHalf()
    return report
  }

  /** Crashes half of the nodes, and checks that the others delete no expired events without a majority. */
  async #checkHalf(): Promise<void> {
    // An export would fail without the others, and so prevent the drop by itself.
    for (const node of this.#all) {
      this.#crash(node)
      await this.#start(node, { beforeDrop: undefined })
    }
    for (const node of this.#all.slice(this.#nodes.size >> 1)) this.#crash(node)
    // Let deletions finish that were agreed on before the crashes.
    await this.#env.advance(5 * MINUTE_MS)
    const latest = () =>
      this.#all
        .map(({ logStart }) => logStart)
        .sort()
        .at(-1)
    const before = latest()
    await this.#env.advance(30 * MINUTE_MS)
    if (latest() !== before) this.#fail('half of the nodes dropped events without the others')
  }

  get #all(): readonly SimNode[] {
    return [...this.#nodes.values()]
  }

  #injectFault(): void {
    const node = this.#all[this.#env.pick(this.#nodes.size)] as SimNode
    const faults: readonly (() => void)[] = [
      () => this.#crash(node),
      () => this.#crash(node),
      () => this.#restartAll(),
      () => this.#restartAll(),
      () => (this.#network.loss = 0.3 * this.#env.random()),
      () => this.#network.partition(new Map([[node.id, 1]])),
      () => this.#network.heal(),
      () => this.#toggleClockError(),
      () => this.#toggleClockError(),
    ]
    const fault = faults[this.#env.pick(16)]
    if (!fault) return
    this.#faults++
    fault()
  }

  async #start(node: SimNode, own: Partial<SimNodeOptions> = {}): Promise<void> {
    const options: SimNodeOptions = {
      ...{ interval: 'PT5M', retention: 'PT1H', replicationFactor: this.#replicationFactor },
      ...{ putTimeoutMs: 3_000, replicaTimeoutMs: 500, sweepIntervalMs: 20 * MINUTE_MS },
      beforeDrop: (interval: { from: string; below: string }) => this.#export(node, interval),
      ...own,
    }
    const transport = this.#network.transport.bind(this.#network, node.id)
    await this.#env.pass(node.start(options, transport))
    for (const other of this.#all) if (other !== node) node.meet(other)
    this.#announceAvailability(node.id, true)
  }

  #crash(node: SimNode): void {
    if (this.#all.filter(({ isUp }) => isUp).length < 2) return
    node.crash()
    this.#announceAvailability(node.id, false)
  }

  #restartAll(): void {
    for (const node of this.#all) {
      if (!node.isUp) this.#start(node).catch((error: unknown) => this.#fail(String(error)))
    }
  }

  /** Makes the last node's clock wrong by up to ten days. If that clock is already wrong, corrects it. */
  #toggleClockError(): void {
    const node = this.#all.at(-1) as SimNode
    const wrongMs = Math.round((this.#env.random() - 0.5) * 20 * 24 * 60 * MINUTE_MS)
    node.skewMs = isWrong(node) ? 0 : wrongMs
  }

  #announceAvailability(id: string, available: boolean): void {
    for (const other of this.#all) {
      if (other.id !== id) other.running?.coordinator.setAvailable(id, available)
    }
  }

  #put(): void {
    const node = this.#all[this.#env.pick(this.#nodes.size)] as SimNode
    if (!node.running || isWrong(node)) return
    const key = node.running.generateKey()
    const level = this.#env.pick(2) === 0 ? 'ONE' : 'QUORUM'
    const put = node.running.coordinator.put(key, { key }, level)
    put.then(
      () => {
        this.#keys.add(key)
        if (level === 'QUORUM') this.#onMajority.add(key)
      },
      () => undefined,
    )
  }

  async #export(node: SimNode, { from, below }: { from: string; below: string }): Promise<void> {
    const { coordinator } = node.running!
    for await (const batch of coordinator.scanTexts({ from, to: below })) {
      for (const { key } of batch) this.#exported.add(key)
    }
  }

  async #check(): Promise<void> {
    const kept = keyAt(wallMs(this.#env) - RETENTION_MS)
    for (const node of this.#all) {
      const start = node.logStart
      if (start > kept) this.#fail(`${node.id} dropped events inside the retention: ${start}`)
      const before = this.#starts.get(node.id) ?? ''
      if (start < before) this.#fail(`${node.id} began anew at ${start}`)
      if (start > before) this.#starts.set(node.id, start)
    }
    for (const key of this.#keys) {
      if (key > kept && !this.#all.some((node) => node.holds(key))) this.#fail(`${key} is gone`)
      const isKept = this.#all.some((node) => node.holds(key))
      const isDue = this.#onMajority.has(key) && !this.#exported.has(key)
      if (isDue && !isKept) this.#fail(`${key} went before its export`)
    }
    await this.#scan()
  }

  /** Checks that a node's scan returns no event below its retention cutoff, even if peers still have one. */
  async #scan(): Promise<void> {
    const node = this.#all[this.#env.pick(this.#nodes.size)] as SimNode
    if (!node.running) return
    const { coordinator, life } = node.running
    const start = node.logStart
    const scan = async () => {
      for await (const [first] of coordinator.scanTexts()) return first?.key
      return undefined
    }
    // Time out, since a node that crashes during the scan never answers.
    const late = new Promise<undefined>((resolve) => {
      this.#env.setTimer(10_000, () => resolve(undefined))
    })
    const first = await this.#env.pass(Promise.race([scan().catch(ignoreKnown), late]))
    if (!life.isOver && first !== undefined && first < start) {
      this.#fail(`${node.id} told of ${first}, though its log begins at ${start}`)
    }
  }

  async #heal(): Promise<void> {
    this.#network.heal()
    for (const node of this.#all) node.skewMs = 0
    for (const node of this.#all) if (!node.isUp) await this.#start(node)
    await this.#env.advance(30 * MINUTE_MS)
    const starts = () => new Set(this.#all.map(({ logStart }) => logStart))
    for (let minute = 0; minute < 5 && starts().size > 1; minute++) {
      await this.#env.advance(MINUTE_MS)
    }
    if (starts().size > 1) this.#fail(`logs begin at ${[...starts()].join()}`)
  }

  #settled(): AgeingReport {
    const [{ logStart: start }] = this.#all as [SimNode]
    let dropped = 0
    for (const key of this.#keys) {
      const holders = this.#all.filter((node) => node.holds(key)).map(({ id }) => id)
      if (key < start) dropped++
      if (key < start && holders.length > 0) this.#fail(`${key} is still on ${holders.join()}`)
      if (key >= start && holders.length < this.#replicationFactor) {
        this.#fail(`${key} is on ${holders.join()} only`)
      }
    }
    for (const { id, running } of this.#all) {
      const { hints, underReplicated } = running!.coordinator.status()
      if (hints + underReplicated > 0)
        this.#fail(`${id}: ${hints} hints, ${underReplicated} listed`)
    }
    return {
      ...{ seed: this.#seed, nodes: this.#nodes.size, puts: this.#keys.size },
      ...{ dropped, faults: this.#faults },
    }
  }

  #fail(problem: string): never {
    throw new Error(`ageing seed ${this.#seed}: ${problem}`)
  }
}

function isWrong({ skewMs }: SimNode): boolean {
  return Math.abs(skewMs) > 1_000
}

function ignoreKnown(error: unknown): undefined {
  if (!(error instanceof SkerryError)) throw error
}
