import type { CancelTimer, Env } from '../../core/env.ts'
import { messageOf } from '../../core/errors.ts'
import type { CollectionRule } from '../../store/collection-rule.ts'
import type { Store } from '../../store/store.ts'

/** Limit on the batches of one round; the rest waits for the next. */
const MAX_STEPS = 100

export interface CollectorHost {
  readonly store: Store
  readonly env: Env
  readonly intervalMs: number
  /** Returns the current rule for which tombstones may be collected. */
  rule(): Promise<CollectionRule>
}

/** Collects unneeded tombstones periodically. */
export class Collector {
  readonly #host: CollectorHost
  #cancel: CancelTimer = () => undefined
  #stopped = false
  #collected = 0
  #lastError: string | undefined

  constructor(host: CollectorHost) {
    this.#host = host
  }

  /** Tombstones collected since startup. */
  get collected(): number {
    return this.#collected
  }

  /** The error of the last round, if any. */
  get lastError(): string | undefined {
    return this.#lastError
  }

  start(): void {
    const { env, intervalMs } = this.#host
    if (this.#stopped) return
    this.#cancel = env.setTimer(intervalMs * (0.5 + env.random()), () => void this.#round())
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
  }

  async #round(): Promise<void> {
    try {
      await this.#collect()
      this.#lastError = undefined
    } catch (error) {
      // Nothing is lost: the tombstones are still there for the next round.
      this.#lastError = messageOf(error)
    }
    this.start()
  }

  async #collect(): Promise<void> {
    const { store } = this.#host
    for (let step = 0; step < MAX_STEPS && !this.#stopped; step++) {
      const gone = await store.collect(await this.#host.rule())
      this.#collected += gone
      if (gone === 0) return
    }
  }
}
