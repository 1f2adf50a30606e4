import type { Gate } from './gate.ts'

interface Batch {
  readonly waiting: Promise<void>
  readonly sends: (() => void)[]
  bytes: number
  isDue: boolean
}

/** Passes the messages for one receiver through a gate, in their order. */
export class GateQueue {
  /** The size of the messages that are held. */
  bytes = 0
  readonly #gate: Gate
  readonly #released: (() => void) | undefined
  readonly #batches: Batch[] = []

  /** @param released is called after held messages have been sent */
  constructor(gate: Gate, released?: () => void) {
    this.#gate = gate
    this.#released = released
  }

  /** True if a message that is made now has to be given to {@link hold}. */
  get isHolding(): boolean {
    return this.#batches.length > 0 || this.#gate.wait() !== undefined
  }

  /** Calls `send` later: after all that is held, and once the gate passes what has been committed so far. */
  hold(bytes: number, send: () => void): void {
    const last = this.#batches.at(-1)
    const waiting = this.#gate.wait() ?? last?.waiting ?? Promise.resolve()
    const batch = last?.waiting === waiting ? last : this.#addBatch(waiting)
    batch.sends.push(send)
    batch.bytes += bytes
    this.bytes += bytes
  }

  #addBatch(waiting: Promise<void>): Batch {
    const batch: Batch = { waiting, sends: [], bytes: 0, isDue: false }
    this.#batches.push(batch)
    void waiting.then(() => {
      batch.isDue = true
      this.#sendDue()
    })
    return batch
  }

  #sendDue(): void {
    for (let batch; (batch = this.#batches[0])?.isDue;) {
      // A message that one of these causes is added behind them.
      for (const send of batch.sends) send()
      this.#batches.shift()
      this.bytes -= batch.bytes
    }
    this.#released?.()
  }
}
