import { type Env, NS_PER_MS } from './env.ts'
import { skerryError } from './errors.ts'

/** The interval at which a node looks for a step of its time while devices are connected. */
export const STEP_CHECK_MS = 1000

/** A smaller change may be the error of measuring the leader's clock over a slow link. */
const MIN_STEP_MS = 2000

/** Makes a connected device take the node's time again after a step. */
export class DeviceClock {
  readonly #clock: { time(): bigint }
  readonly #env: Pick<Env, 'monotonicMs'>
  readonly #notify: () => void
  #measuredMs: number
  #isNotified = false
  #deliveries = 0

  /** @param notify asks the device to measure the time again */
  constructor(clock: { time(): bigint }, env: Pick<Env, 'monotonicMs'>, notify: () => void) {
    this.#clock = clock
    this.#env = env
    this.#notify = notify
    this.#measuredMs = this.#offsetMs()
  }

  /** Records that the device has asked for the time. */
  measured(): void {
    this.#measuredMs = this.#offsetMs()
    this.#isNotified = false
  }

  /**
   * Runs a delivery, unless it is dated by the time before a step.
   * @throws SKERRY_STAMP_AHEAD, after which a client sends its writes again
   */
  async deliver<T>(run: () => T | Promise<T>): Promise<T> {
    if (this.#isOutdated()) {
      this.check()
      throw skerryError('STAMP_AHEAD', '**')
    }
    this.#deliveries++
    try {
      return await run()
    } finally {
      this.#deliveries--
    }
  }

  check(): void {
    // The device may give its waiting writes new timestamps, so none of them must await an answer.
    if (this.#isNotified || this.#deliveries > 0 || !this.#isOutdated()) return
    this.#isNotified = true
    this.#notify()
  }

  #isOutdated(): boolean {
    return this.#isNotified || Math.abs(this.#offsetMs() - this.#measuredMs) > MIN_STEP_MS
  }

  #offsetMs(): number {
    return Number(this.#clock.time() / NS_PER_MS) - this.#env.monotonicMs()
  }
}
