import type { CancelTimer, Env } from '../../core/env.ts'

/** The interval for measuring replication lag in the background. */
export const LAG_INTERVAL_MS = 2000

/** The longest wait for fresh figures: a hanging store must not block the status. */
const MAX_WAIT_MS = 250

export interface LagSource {
  /** Called when fresh figures are requested. */
  asked(): void
  /** Measures the lag, unless that was just done. */
  measure(): Promise<unknown>
  /** Called after each measurement. */
  measured(): void
  /** Called for the first of consecutive failures. */
  failed(error: unknown): void
}

/** Measures replication lag periodically and on demand. */
export class LagWatch {
  readonly #env: Env
  readonly #source: LagSource
  #cancel: CancelTimer = () => undefined
  #isFailing = false
  #stopped = false

  constructor(env: Env, source: LagSource) {
    this.#env = env
    this.#source = source
  }

  start(): void {
    void this.#measure().then(() => this.#schedule())
  }

  /** Resolves once the figures are up to date, or after {@link MAX_WAIT_MS}. */
  fresh(): Promise<void> {
    this.#source.asked()
    return new Promise((resolve) => {
      const cancel = this.#env.setTimer(MAX_WAIT_MS, resolve)
      void this.#measure().then(() => {
        cancel()
        resolve()
      })
    })
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
  }

  #schedule(): void {
    if (this.#stopped) return
    this.#cancel = this.#env.setTimer(LAG_INTERVAL_MS, () => this.start())
  }

  async #measure(): Promise<void> {
    try {
      await this.#source.measure()
      this.#isFailing = false
    } catch (error) {
      if (!this.#isFailing && !this.#stopped) this.#source.failed(error)
      this.#isFailing = true
    }
    if (!this.#stopped) this.#source.measured()
  }
}
