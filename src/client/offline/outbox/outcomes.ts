import { ClientError, type Refusal } from '../../error.ts'
import type { Platform } from '../../platform.ts'
import type { WriteOutcome } from '../../writes.ts'

/**
 * The time that a write waits for the node's answer. It is then reported as pending, since the connection may have
 * died.
 */
const ANSWER_TIMEOUT_MS = 5000

/** The object is for a call that has run, and has the result of its action as JSON text. */
export type Outcome = WriteOutcome | ClientError | { readonly returned: string | undefined }

/** Returns the outcome of a write that stays on the device as refused. */
export function refusedOutcome(refusal: Refusal): Outcome {
  // A copy of the storage has overtaken the write. Nothing is wrong with it, and the client sends it again.
  if (refusal.code === 'SKERRY_STAMP_PASSED') return 'pending'
  return new ClientError(refusal)
}

/** Passes the outcome of each write to the caller who waits for it. Writes are named by their timestamps. */
export class Outcomes {
  readonly #platform: Platform
  readonly #waiting = new Map<bigint, (outcome: Outcome) => void>()
  /** Outcomes that came while writes were being stored. A delivery can be faster than the answer of the storage. */
  readonly #early = new Map<bigint, Outcome>()
  #storing = 0

  constructor(platform: Platform) {
    this.#platform = platform
  }

  get awaited(): bigint[] {
    return [...this.#waiting.keys()]
  }

  isAwaited(timestamp: bigint): boolean {
    return this.#waiting.has(timestamp)
  }

  /** Buffers outcomes while a write is being stored, since its timestamp is not known before. */
  whileStoring<T>(storing: Promise<T>): Promise<T> {
    this.#storing++
    return storing.finally(() => this.#storing--)
  }

  takeEarly(timestamp: bigint): Outcome | undefined {
    const outcome = this.#early.get(timestamp)
    this.#early.delete(timestamp)
    return outcome
  }

  dropUnclaimed(): void {
    if (this.#storing === 0) this.#early.clear()
  }

  /** Resolves with the outcome of a write, or with `pending` after a timeout. */
  wait(timestamp: bigint): Promise<Outcome> {
    return new Promise((resolve) => {
      const cancel = this.#platform.after(ANSWER_TIMEOUT_MS, () =>
        this.resolve(timestamp, 'pending'),
      )
      this.#waiting.set(timestamp, (outcome) => {
        cancel()
        resolve(outcome)
      })
    })
  }

  resolve(timestamp: bigint, outcome: Outcome): void {
    const resolve = this.#waiting.get(timestamp)
    this.#waiting.delete(timestamp)
    if (resolve !== undefined) resolve(outcome)
    else if (this.#storing > 0 && !this.#early.has(timestamp)) this.#early.set(timestamp, outcome)
  }

  resolveAllAsPending(): void {
    for (const resolve of this.#waiting.values()) resolve('pending')
    this.#waiting.clear()
  }
}
