/** The send window grows after a round trip shorter than this. It shrinks after one longer than `SLOW_MS`. */
const QUICK_MS = 500
const SLOW_MS = 2000

/**
 * An adaptive limit on bytes in flight, small enough for other frames to get through.
 *
 * After: the congestion window of TCP (double while answers are quick, halve when they are slow).
 */
export class SendWindow {
  readonly #minBytes: number
  readonly #maxBytes: number
  bytes: number

  constructor(minBytes: number, maxBytes: number) {
    this.#minBytes = Math.min(minBytes, maxBytes)
    this.#maxBytes = maxBytes
    this.bytes = this.#minBytes
  }

  /** Adjusts the window by a measured round trip. */
  adapt(tookMs: number): void {
    if (tookMs < QUICK_MS) this.bytes = Math.min(this.bytes * 2, this.#maxBytes)
    else if (tookMs > SLOW_MS) this.bytes = Math.max(Math.ceil(this.bytes / 2), this.#minBytes)
  }
}
