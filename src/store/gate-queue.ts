import type { Gate } from './gate.ts'

interface Batch {
  readonly waiting: Promise<void>
  readonly sends: (() => void)[]
  bytes: number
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

  /** Calls `send` in a later task: after all that is held, and once the gate passes what has been committed so far. */
  hold(bytes: number, send: () => void): void {
    let batch = this.#batches.at(-1)
    const waiting = this.#gate.wait() ?? batch?.waiting ?? Promise.resolve()
    if (batch?.waiting !== waiting) {
      batch = { waiting, sends: [], bytes: 0 }
      if (this.#batches.push(batch) === 1) void this.#sendAll()
    }
    batch.sends.push(send)
    batch.bytes += bytes
    this.bytes += bytes
  }

  async #sendAll(): Promise<void> {
    for (let batch; (batch = this.#batches[0]);) {
      await batch.waiting
      // A message that one of these causes is added behind them.
      for (const send of batch.sends) send()
      this.#batches.shift()
      this.bytes -= batch.bytes
      const isLast = this.#batches.length === 0
      // This may hold a message, which starts the next loop.
      this.#released?.()
      if (isLast) return
    }
  }
}
