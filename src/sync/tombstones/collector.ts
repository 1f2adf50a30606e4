import type { CancelTimer, Env } from '../../core/env.ts'
import { messageOf } from '../../core/errors.ts'
import type { CollectionRule } from '../../store/replication.ts'
import type { Store } from '../../store/store.ts'

/** Limit on the batches of tombstones purged in one round; the rest waits for the next. */
const MAX_STEPS = 100

/** Purges tombstones that no peer needs any more, periodically. */
export class Collector {
  /** Number of tombstones collected since startup. */
  collected = 0
  /** The error of the last round, if any. */
  lastError: string | undefined
  readonly #store: Store
  readonly #env: Env
  readonly #intervalMs: number
  readonly #rule: () => Promise<CollectionRule>
  #cancel: CancelTimer = () => undefined
  #stopped = false

  constructor(store: Store, env: Env, intervalMs: number, rule: () => Promise<CollectionRule>) {
    this.#store = store
    this.#env = env
    this.#intervalMs = intervalMs
    this.#rule = rule
  }

  start(): void {
    if (this.#stopped) return
    const delayMs = this.#intervalMs * (0.5 + this.#env.random())
    this.#cancel = this.#env.setTimer(delayMs, () => void this.#round())
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
  }

  async #round(): Promise<void> {
    try {
      for (let step = 0; step < MAX_STEPS && !this.#stopped; step++) {
        const count = await this.#store.collect(await this.#rule())
        this.collected += count
        if (count === 0) break
      }
      this.lastError = undefined
    } catch (error) {
      // Nothing is lost: the tombstones are still there for the next round.
      this.lastError = messageOf(error)
    }
    this.start()
  }
}
