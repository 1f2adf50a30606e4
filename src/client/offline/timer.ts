import type { Platform } from '../platform.ts'

/** A timer that is set at most once at a time. */
export class Timer {
  readonly #platform: Platform
  #cancel: (() => void) | undefined

  constructor(platform: Platform) {
    this.#platform = platform
  }

  get isSet(): boolean {
    return this.#cancel !== undefined
  }

  /** Does nothing if the timer is set already. */
  set(delayMs: number, callback: () => void): void {
    this.#cancel ??= this.#platform.after(delayMs, () => {
      this.#cancel = undefined
      callback()
    })
  }

  cancel(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }
}
