import type { Env } from '../../core/env.ts'

/** Time for several steps together: each is waited for up to its own limit, and all for no longer than there is. */
export class TimeBudget {
  readonly #env: Env
  readonly #endMs: number

  constructor(env: Env, totalMs: number) {
    this.#env = env
    this.#endMs = env.monotonicMs() + totalMs
  }

  /** Waits for the promise, but not for longer than that. */
  within(limitMs: number, promise: Promise<unknown>): Promise<void> {
    const leftMs = Math.max(0, this.#endMs - this.#env.monotonicMs())
    return new Promise((resolve, reject) => {
      const cancel = this.#env.setTimer(Math.min(limitMs, leftMs), resolve)
      promise.finally(cancel).then(() => resolve(), reject)
    })
  }
}
