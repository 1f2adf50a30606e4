import type { Env } from '../../../core/env.ts'

interface Rate {
  readonly size: number
  /** The time in which an empty bucket fills. */
  readonly periodMs: number
}

/** A token bucket for each key. Each is one number, the time at which it is full again, and is forgotten then. */
export class TokenBuckets {
  readonly #env: Pick<Env, 'monotonicMs'>
  readonly #rate: Rate
  /** In the order of their last use. */
  readonly #fullAtMs = new Map<string, number>()

  constructor(env: Pick<Env, 'monotonicMs'>, rate: Rate) {
    this.#env = env
    this.#rate = rate
  }

  /** Takes a token and returns 0, or else returns the time until there is one. */
  take(key: string): number {
    const { size, periodMs } = this.#rate
    const nowMs = this.#env.monotonicMs()
    for (const [oldest, fullAtMs] of this.#fullAtMs) {
      if (fullAtMs > nowMs) break
      this.#fullAtMs.delete(oldest)
    }
    const fullAtMs = Math.max(nowMs, this.#fullAtMs.get(key) ?? nowMs) + periodMs / size
    const waitMs = Math.round(fullAtMs - periodMs - nowMs)
    if (waitMs > 0) return waitMs
    this.#fullAtMs.delete(key)
    this.#fullAtMs.set(key, fullAtMs)
    return 0
  }
}
