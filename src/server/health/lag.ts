import type { Env } from '../../core/env.ts'
import { PeriodicTask } from '../../core/periodic-task.ts'

/** The interval for measuring replication lag in the background. */
export const LAG_INTERVAL_MS = 2000

/** The longest wait for a new measurement of replication lag, so a hanging store can't block a status request. */
const MAX_WAIT_MS = 250

export interface LagSource {
  /** Called when a status or metrics request needs the current replication lag. */
  asked(): void
  /** Measures the replication lag, or reuses a very recent measurement. */
  measure(): Promise<unknown>
  /** Called after each measurement. */
  measured(): void
  /** Called when measuring the lag fails. Further failures are not reported until a measurement succeeds. */
  failed(error: unknown): void
}

/** Measures replication lag periodically and on demand. */
export class LagWatch {
  readonly #env: Env
  readonly #source: LagSource
  readonly #task: PeriodicTask
  #isFailing = false
  #stopped = false

  constructor(env: Env, source: LagSource) {
    this.#env = env
    this.#source = source
    this.#task = new PeriodicTask(env, LAG_INTERVAL_MS, () => this.#measure())
  }

  start(): void {
    void this.#task.wake()
  }

  /** Measures replication lag. Resolves when the measurement is done, or after {@link MAX_WAIT_MS} at the latest. */
  async fresh(): Promise<void> {
    this.#source.asked()
    await new Promise<void>((resolve) => {
      const cancel = this.#env.setTimer(MAX_WAIT_MS, resolve)
      void this.#measure().then(cancel).then(resolve)
    })
    // Yield to the event loop. Otherwise all waiting requests would build their responses without a break.
    await this.#env.nextSlice?.(false)
  }

  stop(): void {
    this.#stopped = true
    void this.#task.stop()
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
