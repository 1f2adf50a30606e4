import type { Env } from '../../core/env.ts'

/** A shared deadline for several steps, each of which also has its own timeout. */
export class TimeBudget {
  readonly #env: Env
  #endMs: number

  constructor(env: Env, totalMs: number) {
    this.#env = env
    this.#endMs = env.monotonicMs() + totalMs
  }

  /** Awaits `promise`, and moves the deadline by the time that it took. */
  async excluding(promise: Promise<unknown>): Promise<void> {
    const fromMs = this.#env.monotonicMs()
    await promise
    this.#endMs += this.#env.monotonicMs() - fromMs
  }

  /** Awaits `promise` for at most `limitMs`, or until this time budget is used up. A timeout does not reject. */
  within(limitMs: number, promise: Promise<unknown>): Promise<void> {
    const leftMs = Math.max(0, this.#endMs - this.#env.monotonicMs())
    return new Promise((resolve, reject) => {
      const cancel = this.#env.setTimer(Math.min(limitMs, leftMs), resolve)
      promise.finally(cancel).then(() => resolve(), reject)
    })
  }
}
