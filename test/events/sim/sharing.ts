import { slotOf } from '../../../src/cluster/ring/slots.ts'
import type { Worker } from '../../../src/cluster/work/worker.ts'
import { sleep } from '../../../src/core/sleep.ts'
import type { ConsumedEvent } from '../../../src/events/consumers/options.ts'
import { sharingFindings } from '../../../src/events/server/sharing.ts'
import {
  CHECK_MS,
  CLUSTER,
  ConsumerScenario,
  type Machine,
  PACE,
  type Reading,
} from './consumer-scenario.ts'
import type { Life, Running } from './node.ts'
import { PROGRESS_MS, ProgressChecker } from './progress-checker.ts'

const POISON = new Error('not a reading')

/**
 * Checks the shared consumer of a program:
 * - Each acknowledged event that is still on a disk is handled, or given to `deadLetter` if it is poison.
 * - An event comes again only if it was in a member's last batch when that member died or was cut off.
 * - The epochs of one job key never go back.
 * - A majority goes on during each fault, as {@link ProgressChecker} checks, and in the end no member shows a lag.
 */
export class SharingScenario extends ConsumerScenario {
  protected readonly counts = { repeated: 0, deadLetters: 0, failovers: 0, advanced: 0 }
  readonly #jobKeys = new Map<string, string>()
  /** How often each event has taken effect, and how many repeats its faults allow. */
  readonly #effects = new Map<string, number>()
  readonly #allowed = new Map<string, number>()
  readonly #epochs = new Map<string, number>()
  readonly #progress = new ProgressChecker({
    members: () => this.machines.map(({ node }) => node.id),
    isUp: (id) => isUp(this.machine(id)!),
    consumes: (id) => this.machine(id)!.consumes,
    reaches: (from, to) => this.reaches(from, to),
    holds: (id, key) => this.machine(id)!.node.holds(key),
    ownerOf: (key) => this.state.data.owners[slotOf(this.#jobKeys.get(key)!, CLUSTER.slots)],
    isHandled: (key) => this.#effects.has(key),
    hasFinding: (id) => this.#hasFinding(this.machine(id)!),
  })

  protected async consume(machine: Machine, running: Running, worker: Worker): Promise<void> {
    const { life, coordinator, generateKey } = running
    const deadLetter = ({ key, event }: ConsumedEvent) => {
      if (!(event as Reading).isPoison) this.fail(`${key} is a dead letter, and no poison`)
      this.counts.deadLetters++
      increment(this.#effects, key)
    }
    const handler = (batch: ConsumedEvent[]) => this.#handle(machine, life, batch)
    // Each start passes a later `from`, as a program does that wants only new events.
    const given = { ...PACE, ...this.sharing, worker, deadLetter, from: generateKey() }
    machine.consumer = coordinator.consumeBatches('totals', handler, given)
    await worker.start()
  }

  protected isOwnError(error: unknown): boolean {
    return error === POISON
  }

  protected override check(): void {
    const problem = this.#progress.check(this.env.monotonicMs())
    if (problem !== undefined) this.fail(problem)
  }

  protected override putting(key: string, event: Reading): void {
    this.#jobKeys.set(key, this.sharing.by ? event.device : 'totals')
    this.#progress.watch(key)
  }

  protected override interrupted({ lastBatch }: Machine): void {
    for (const key of lastBatch) increment(this.#allowed, key)
  }

  protected override async outlast(): Promise<void> {
    const { waiting } = this.#progress
    const areHandled = () => waiting.every((key) => this.#effects.has(key))
    if (await this.until(areHandled, PROGRESS_MS + 2 * CHECK_MS)) this.counts.failovers++
  }

  protected async verify(): Promise<void> {
    const lacking = () =>
      [...this.acknowledged].find((key) => !this.#effects.has(key) && !this.isLost(key))
    if (!(await this.until(() => lacking() === undefined)))
      this.fail(`${lacking()} was acknowledged, and never handled`)
    await this.verifyNoLag()
    for (const [key, effects] of this.#effects) {
      this.counts.repeated += effects - 1
      if (effects - 1 > (this.#allowed.get(key) ?? 0))
        this.fail(`${key} was handled twice without a fault`)
    }
    const { coordinator } = this.machines.at(-1)!.node.running!
    const { position } = await coordinator.answerProgress({ name: 'totals' })
    this.counts.advanced = Number(position?.isStart === false)
  }

  /** Diagnoses a member as `skerry status` does, which first asks each peer for its consumers. */
  #hasFinding({ node, cluster }: Machine): boolean {
    const peers = this.machines.map((one) => one.node).filter((one) => one !== node)
    const answering = peers.filter(({ id, running }) => running && this.reaches(node.id, id))
    const status = {
      ...node.running!.coordinator.status(),
      uncheckedPeers: peers.filter((one) => !answering.includes(one)).map(({ id }) => id),
      peerConsumers: answering.flatMap(({ id, running }) =>
        running!.coordinator.consumers.map((one) => ({ ...one, node: id })),
      ),
    }
    return sharingFindings(node.id, status, () => cluster!.status().members).length > 0
  }

  async #handle(machine: Machine, life: Life, batch: readonly ConsumedEvent[]): Promise<void> {
    const { by, batchSize } = this.sharing
    if (batch.length > batchSize) this.fail(`a batch has ${batch.length} events`)
    for (const { key, event, epoch = -1 } of batch) {
      const jobKey = by ? (event as Reading).device : ''
      if (epoch < (this.#epochs.get(jobKey) ?? 0)) this.fail(`a former owner has got ${key}`)
      this.#epochs.set(jobKey, epoch)
    }
    machine.lastBatch = batch.map(({ key }) => key)
    this.onCall?.(machine)
    await sleep(life, this.env.random() * 100)
    if (batch.some(({ event }) => (event as Reading).isPoison)) throw POISON
    for (const { key } of batch) increment(this.#effects, key)
    // Some calls outlast a poll and a handover.
    await sleep(life, this.env.random() * (this.env.pick(12) === 0 ? 20_000 : 150))
  }
}

function isUp({ node, isRegistryAway, isPaused }: Machine): boolean {
  return node.running !== undefined && !isRegistryAway && !isPaused
}

function increment(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1)
}
