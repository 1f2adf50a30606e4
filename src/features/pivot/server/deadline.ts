import type { CancelTimer, Env } from '../../../core/env.ts'

/** The time that a byte may take on the slowest connection, of 1 kB/s. */
const BYTE_MS = 1

/** The time limit of a request. Transferred bytes extend it, so that a slow connection does not count as dead. */
export class Deadline {
  readonly #passed = new AbortController()
  readonly signal: AbortSignal = this.#passed.signal
  readonly #env: Env
  readonly #timeoutMs: number
  #dueMs = 0
  #cancel: CancelTimer | undefined

  /** @param sentBytes get their time in advance, since the system's buffers hide how far they have come */
  constructor(env: Env, timeoutMs: number, sentBytes: number) {
    this.#env = env
    this.#timeoutMs = timeoutMs
    this.#endIn(timeoutMs + sentBytes * BYTE_MS)
  }

  /** Passes an answer through. It may be silent for the timeout at most, however much came before. */
  async *follow(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      const leftMs = this.#dueMs - this.#env.monotonicMs() + chunk.length * BYTE_MS
      this.#endIn(Math.max(0, Math.min(this.#timeoutMs, leftMs)))
      yield chunk
    }
  }

  cancel(): void {
    this.#cancel?.()
  }

  #endIn(delayMs: number): void {
    this.#cancel?.()
    this.#dueMs = this.#env.monotonicMs() + delayMs
    this.#cancel = this.#env.setTimer(delayMs, () =>
      this.#passed.abort(new Error('the request has reached its timeout')),
    )
  }
}
