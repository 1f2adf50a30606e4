import type { TaskRate } from './definition.ts'

/** Keeps the tries of one glob within their `rate`, by a sliding window over the times at which they have begun. */
export class RateWindow {
  readonly #rate: TaskRate
  /** The times of the tries within the window, the oldest first. */
  readonly #begunMs: number[] = []

  constructor(rate: TaskRate) {
    this.#rate = rate
  }

  add(nowMs: number): void {
    this.#slide(nowMs)
    this.#begunMs.push(nowMs)
  }

  /** Counts the tries that may begin now. */
  countRoom(nowMs: number): number {
    this.#slide(nowMs)
    return this.#rate.count - this.#begunMs.length
  }

  /** Returns the time until a try may begin; 0 if one may now. */
  findWaitMs(nowMs: number): number {
    return this.countRoom(nowMs) > 0 ? 0 : this.#begunMs[0]! + this.#rate.perMs - nowMs
  }

  #slide(nowMs: number): void {
    const begunMs = this.#begunMs
    // A clock that is set back would otherwise hold all tasks for as long as it was ahead.
    begunMs.fill(nowMs, begunMs.findLastIndex((ms) => ms <= nowMs) + 1)
    while (begunMs.length > 0 && begunMs[0]! + this.#rate.perMs <= nowMs) begunMs.shift()
  }
}
