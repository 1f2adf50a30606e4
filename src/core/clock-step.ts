import { type Env, NS_PER_MS } from './env.ts'
import { skerryError } from './errors.ts'

/** The interval at which a node looks for a step of its time while devices are connected. */
export const STEP_CHECK_MS = 1000

/** A smaller change may be the error of measuring the leader's clock over a slow link. */
const MIN_STEP_MS = 2000

/** How long other requests may delay a reconnect while the device dates writes by the wrong time. */
const MAX_DRAIN_MS = 5000

export interface DeviceSocket {
  /** True if closing it would leave a request unanswered. */
  isBusy(): boolean
  /** Asks the device to measure the time again. */
  notify(): void
  close(): void
}

/** Makes a connected device take the node's time again after a step. Clients up to 0.5.0 must reconnect for that. */
export class DeviceClock {
  readonly #clock: { time(): bigint }
  readonly #env: Pick<Env, 'monotonicMs'>
  readonly #socket: DeviceSocket
  #measuredMs: number
  #takesNotices = false
  #isNotified = false
  #deliveries = 0
  #closeByMs: number | undefined

  constructor(clock: { time(): bigint }, env: Pick<Env, 'monotonicMs'>, socket: DeviceSocket) {
    this.#clock = clock
    this.#env = env
    this.#socket = socket
    this.#measuredMs = this.#offsetMs()
  }

  /** Records that the device has asked for the time. */
  measured(takesNotices: boolean): void {
    this.#measuredMs = this.#offsetMs()
    this.#takesNotices = takesNotices
    this.#isNotified = false
  }

  /**
   * Runs a delivery, unless it is dated by the time before a step. Resolves to undefined if it stays unanswered.
   * @throws SKERRY_STAMP_AHEAD, after which a client sends its writes again
   */
  async deliver<T>(run: () => T | Promise<T>): Promise<T | undefined> {
    if (this.#isOutdated()) {
      if (!this.#takesNotices) {
        this.#closeByMs ??= this.#env.monotonicMs() + MAX_DRAIN_MS
        return undefined
      }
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
    if (this.#isNotified || !this.#isOutdated()) return
    if (this.#takesNotices) {
      // The device may give its waiting writes new timestamps, so none of them must await an answer.
      this.#isNotified = this.#deliveries === 0
      if (this.#isNotified) this.#socket.notify()
    } else if (!this.#socket.isBusy() || this.#env.monotonicMs() >= (this.#closeByMs ?? Infinity))
      this.#socket.close()
  }

  #isOutdated(): boolean {
    if (this.#isNotified || this.#closeByMs !== undefined) return true
    return Math.abs(this.#offsetMs() - this.#measuredMs) > MIN_STEP_MS
  }

  #offsetMs(): number {
    return Number(this.#clock.time() / NS_PER_MS) - this.#env.monotonicMs()
  }
}
