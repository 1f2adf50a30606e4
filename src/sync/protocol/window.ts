/** An answer within the first time says that the line carries more, one after the second that it carries less. */
const QUICK_MS = 500
const SLOW_MS = 2000

/**
 * The bytes that may be on their way: no more than the line carries in a moment, so that other frames get through.
 *
 * After: the congestion window of TCP (double while answers are quick, halve when they are slow).
 */
export class SendWindow {
  readonly #least: number
  readonly #most: number
  #bytes: number

  constructor(least: number, most: number) {
    this.#least = Math.min(least, most)
    this.#most = most
    this.#bytes = this.#least
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Takes the time from a frame to its answer. */
  adapt(tookMs: number): void {
    if (tookMs < QUICK_MS) this.#bytes = Math.min(this.#bytes * 2, this.#most)
    else if (tookMs > SLOW_MS) this.#bytes = Math.max(Math.ceil(this.#bytes / 2), this.#least)
  }
}
