import type { CancelTimer, Env } from './env.ts'

/** Runs a task every `periodMs`, and on request. A request during a run waits until that run has ended. */
export class PeriodicTask {
  readonly #env: Pick<Env, 'setTimer'>
  readonly #periodMs: number
  readonly #step: () => Promise<void>
  #cancelTimer: CancelTimer | undefined
  #running: Promise<void> | undefined
  #rerun = false
  #stopped = false

  /** Creates a task that calls `step` every `periodMs`. The promise returned by `step` must not reject. */
  constructor(env: Pick<Env, 'setTimer'>, periodMs: number, step: () => Promise<void>) {
    this.#env = env
    this.#periodMs = periodMs
    this.#step = step
  }

  /** Runs the periodic task now, or again after a run in progress. Resolves when the requested run is done. */
  async wake(): Promise<void> {
    if (this.#running) {
      this.#rerun = true
      return this.#running
    }
    if (this.#stopped) return
    this.#cancelTimer?.()
    this.#running = this.#run()
    await this.#running
  }

  /** Stops the task. Resolves when the current step is done. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#cancelTimer?.()
    await this.#running
  }

  async #run(): Promise<void> {
    do {
      this.#rerun = false
      await this.#step()
    } while (this.#rerun && !this.#stopped)
    this.#running = undefined
    if (this.#stopped) return
    this.#cancelTimer = this.#env.setTimer(this.#periodMs, () => void this.wake())
  }
}
