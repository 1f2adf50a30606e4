/** The send window grows if a round trip takes less than this, and shrinks if it takes more than `SLOW_MS`. */
const QUICK_MS = 500
const SLOW_MS = 2000

/**
 * An adaptive limit on a transfer's unacknowledged bytes, so that it does not delay other messages on the connection.
 * Like TCP's congestion window, the limit doubles after a quick round trip and halves after a slow one.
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

  /** Doubles the flow-control window after a fast round trip and halves it after a slow one, within its bounds. */
  adapt(tookMs: number): void {
    if (tookMs < QUICK_MS) this.bytes = Math.min(this.bytes * 2, this.#maxBytes)
    else if (tookMs > SLOW_MS) this.bytes = Math.max(Math.ceil(this.bytes / 2), this.#minBytes)
  }
}
