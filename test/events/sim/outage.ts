import { wallMs } from '../../../src/core/env.ts'
import { sleep } from '../../../src/core/sleep.ts'
import { keyAt } from '../../../src/events/log/key.ts'
import type { StoredEvent } from '../../../src/events/reading/reader.ts'
import { VirtualEnv } from './env.ts'
import { SimNetwork } from './network.ts'
import { SimNode } from './node.ts'

const MINUTE_MS = 60_000
const POLL_MS = 10_000
const MAX_DELAY_MS = 3 * POLL_MS
/** Longer than the longest pause between two retries. */
const REPAIR_MS = 10 * MINUTE_MS

/**
 * Three nodes keep three replicas, and one is down for hours. Sweeps are off, and hints expire or overflow. The other
 * nodes restart now and then, and producers send keys that are up to 55 minutes old, or a little ahead.
 * - Each put is acknowledged.
 * - The consumer gets each event within three polls of its put, and its handler's calls never overlap.
 * - An event is handled again only if it was in the last call of the handler before a crash.
 * - Soon after its return, the node has every event, and none is listed as under-replicated.
 */
export class OutageScenario {
  readonly #seed: number
  readonly #env: VirtualEnv
  readonly #network: SimNetwork
  readonly #nodes: readonly [consuming: SimNode, other: SimNode, absent: SimNode]
  readonly #options
  readonly #keys: string[] = []
  /** The time of the put of each event that has not been handled. */
  readonly #waiting = new Map<string, number>()
  readonly #repeatable = new Set<string>()
  readonly #problems: string[] = []
  readonly #report = { events: 0, late: 0, restarts: 0, listed: 0, maxDelayMs: 0 }
  #lastBatch: readonly StoredEvent[] = []

  constructor(seed: number) {
    this.#seed = seed
    const env = (this.#env = new VirtualEnv(seed))
    const nodeAt = (index: number) => new SimNode(env, index, { zone: `z${index}`, region: '' })
    this.#nodes = [nodeAt(0), nodeAt(1), nodeAt(2)]
    this.#network = new SimNetwork(env, new Map(this.#nodes.map((node) => [node.id, node])))
    this.#options = {
      ...{ replicationFactor: 3, replicationStrategy: { otherZoneReplicas: 2 } },
      ...{ interval: 'PT1H' as const, sweepIntervalMs: 0, pageRows: 5 + env.pick(40) },
      ...{ hintWindowMs: 5 * MINUTE_MS, maxHints: env.pick(40) },
    }
  }

  /** @throws at the first violation, with the seed */
  async run() {
    let isOver = false
    void this.#play()
      .catch((error: unknown) => this.#problems.push(String(error)))
      .finally(() => (isOver = true))
    while (!isOver && this.#problems.length === 0) {
      await this.#env.advance(POLL_MS)
      for (const key of this.#waiting.keys()) this.#checkDelay(key)
    }
    if (this.#problems.length === 0) return this.#report
    throw new Error(`seed ${this.#seed}: ${this.#problems.slice(0, 3).join('\n  ')}`)
  }

  async #play(): Promise<void> {
    const [env, [, , absent]] = [this.#env, this.#nodes]
    for (const node of this.#nodes.toReversed()) await this.#start(node)
    await this.#produceFor(10 * MINUTE_MS)
    absent.crash()
    // The others notice the death only after some health checks.
    await this.#produceFor(MINUTE_MS)
    this.#announce()
    await this.#produceFor((120 + env.pick(60)) * MINUTE_MS)
    this.#report.listed = this.#listed
    await this.#start(absent)
    await this.#produceFor(5 * MINUTE_MS)
    await sleep(env, REPAIR_MS)
    const lacking = this.#keys.filter((key) => !this.#nodes.every((node) => node.holds(key)))
    if (lacking.length > 0) this.#problems.push(`${lacking.length} events still lack a replica`)
    if (this.#listed !== 0) this.#problems.push(`${this.#listed} events are still listed`)
  }

  async #produceFor(durationMs: number): Promise<void> {
    const env = this.#env
    for (const endMs = env.monotonicMs() + durationMs; env.monotonicMs() < endMs;) {
      const node = this.#nodes[env.pick(2)]!
      await Promise.all(Array.from({ length: 1 + env.pick(6) }, () => this.#put(node)))
      // Only a sweep makes up for a crash before a put has heard from all its replicas.
      await sleep(env, 2_000)
      if (env.pick(15) === 0) await this.#restart(this.#nodes[env.pick(2)]!)
      await sleep(env, env.random() * 3 * MINUTE_MS)
    }
  }

  async #put({ running }: SimNode): Promise<void> {
    const env = this.#env
    const ageMs = env.pick(2) * (env.pick(60 * MINUTE_MS) - 5 * MINUTE_MS)
    const serial = String(this.#report.events++).padStart(9, '0')
    const key = keyAt(wallMs(env) - ageMs).slice(0, -serial.length) + serial
    if (ageMs > MAX_DELAY_MS) this.#report.late++
    this.#keys.push(key)
    this.#waiting.set(key, env.monotonicMs())
    await running!.coordinator.put(key, { key })
  }

  async #restart(node: SimNode): Promise<void> {
    node.crash()
    if (node === this.#nodes[0]) for (const { key } of this.#lastBatch) this.#repeatable.add(key)
    this.#report.restarts++
    await sleep(this.#env, 100)
    await this.#start(node)
  }

  async #start(node: SimNode): Promise<void> {
    const transport = this.#network.transport.bind(this.#network, node.id)
    const { coordinator, life } = await node.start(this.#options, transport)
    for (const other of this.#nodes) if (other !== node) node.meet(other)
    this.#announce()
    if (node !== this.#nodes[0]) return
    let calls = 0
    const handler = async (batch: StoredEvent[]) => {
      if (++calls > 1) this.#problems.push('two calls of the handler overlap')
      this.#handle(batch)
      await sleep(life, life.random() * 300)
      calls--
    }
    const batchSize = 1 + this.#env.pick(4)
    coordinator.consumeBatches('totals', handler, { pollMs: POLL_MS, batchSize })
  }

  #announce(): void {
    for (const { running } of this.#nodes)
      for (const { id, isUp } of this.#nodes) running?.coordinator.setAvailable(id, isUp)
  }

  #handle(batch: readonly StoredEvent[]): void {
    for (const { key } of batch) {
      if (this.#waiting.has(key)) this.#checkDelay(key)
      else if (!this.#repeatable.delete(key)) this.#problems.push(`${key} was handled twice`)
      this.#waiting.delete(key)
    }
    this.#lastBatch = batch
  }

  #checkDelay(key: string): void {
    const delayMs = Math.round(this.#env.monotonicMs() - this.#waiting.get(key)!)
    this.#report.maxDelayMs = Math.max(this.#report.maxDelayMs, delayMs)
    if (delayMs > MAX_DELAY_MS) this.#problems.push(`${key} has waited for ${delayMs} ms`)
  }

  get #listed(): number {
    const counts = this.#nodes.map(({ running }) => running?.coordinator.status().underReplicated)
    return counts.reduce<number>((sum, count = 0) => sum + count, 0)
  }
}
