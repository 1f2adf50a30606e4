import type { Env } from '../../../core/env.ts'

const HOUR_MS = 3_600_000

/** Counts what has happened in this hour and the 23 before it. */
export class DailyCount {
  readonly #env: Env
  readonly #byHour = new Map<number, number>()

  constructor(env: Env) {
    this.#env = env
  }

  get total(): number {
    this.#forgetOld()
    return this.#byHour.values().reduce((sum, count) => sum + count, 0)
  }

  add(): void {
    const hour = this.#forgetOld()
    this.#byHour.set(hour, (this.#byHour.get(hour) ?? 0) + 1)
  }

  /** Returns the present hour. */
  #forgetOld(): number {
    const now = Math.floor(this.#env.monotonicMs() / HOUR_MS)
    for (const hour of this.#byHour.keys()) if (hour <= now - 24) this.#byHour.delete(hour)
    return now
  }
}
