import { backoffSpanMs } from '../../../core/backoff.ts'
import type { Env } from '../../../core/env.ts'
import { messageOf } from '../../../core/errors.ts'
import { sleep } from '../../../core/sleep.ts'
import type { Bucket } from './bucket.ts'

const FIRST_RETRY_MS = 500

/** Shorter than the wait of a shutdown, so that it has another try. */
const MAX_RETRY_MS = 4000

export interface Failure {
  readonly cause: string
  readonly sinceMs: number
}

/** Repeats work until it succeeds, and knows what is failing meanwhile. */
export class Retries {
  readonly #env: Env
  readonly #listener: (failure: Failure) => void
  readonly #failures = new Map<object, Failure>()

  /** @param listener is called after each failed try. Its `sinceMs` is of the monotonic clock. */
  constructor(env: Env, listener: (failure: Failure) => void) {
    this.#env = env
    this.#listener = listener
  }

  /** The failure that has lasted longest. */
  get failure(): Failure | undefined {
    return this.#failures.values().next().value
  }

  /** Rejects only once `signal` is aborted. */
  async run<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const key = {}
    try {
      for (let retries = 0; ; retries++) {
        signal.throwIfAborted()
        try {
          return await work()
        } catch (error) {
          signal.throwIfAborted()
          const sinceMs = this.#failures.get(key)?.sinceMs ?? this.#env.monotonicMs()
          const failure = { cause: messageOf(error), sinceMs }
          this.#failures.set(key, failure)
          this.#listener(failure)
        }
        await sleep(this.#env, backoffSpanMs(retries, FIRST_RETRY_MS, MAX_RETRY_MS), signal)
      }
    } finally {
      this.#failures.delete(key)
    }
  }

  /**
   * Makes a bucket whose requests are repeated until they succeed. A delete is not: its failure must not hold up a
   * backup.
   * @param putFailed is called after each failed try of an upload
   */
  wrap(bucket: Bucket, signal: AbortSignal, putFailed: () => void): Bucket {
    async function put(name: string, bytes: Uint8Array, note?: string): Promise<void> {
      try {
        await bucket.put(name, bytes, note)
      } catch (error) {
        putFailed()
        throw error
      }
    }
    return {
      put: (name, bytes, note) => this.run(signal, () => put(name, bytes, note)),
      getNote: (name) => this.run(signal, () => bucket.getNote(name)),
      get: (name) => this.run(signal, () => bucket.get(name)),
      list: (folder, after) => this.run(signal, () => bucket.list(folder, after)),
      async delete(name) {
        signal.throwIfAborted()
        await bucket.delete(name)
      },
    }
  }
}
