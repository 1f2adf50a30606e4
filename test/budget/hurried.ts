import type { CancelTimer } from '../../src/core/env.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

/** Simulated time in which each slice is over at once, so that sliced work pauses wherever it can. */
export class HurriedEnv extends VirtualEnv {
  pauses = 0
  /** Runs in each pause, as another caller would. */
  meanwhile: () => void = () => undefined
  #readings = 0

  override monotonicMs(): number {
    return 10 * ++this.#readings
  }

  override setTimer(delayMs: number, callback: () => void): CancelTimer {
    if (delayMs > 0) return super.setTimer(delayMs, callback)
    this.pauses++
    const immediate = setImmediate(() => {
      this.meanwhile()
      callback()
    })
    return () => clearImmediate(immediate)
  }
}
