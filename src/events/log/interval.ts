import { skerryError } from '../../core/errors.ts'
import { keyAt, keyTimeMs } from './key.ts'

/** The length of one time partition of the event log, as an ISO 8601 duration. */
export type IntervalLength = 'P1D' | 'PT3H' | 'PT1H' | 'PT15M' | 'PT5M'

const LENGTHS_MS: Readonly<Record<IntervalLength, number>> = {
  P1D: 86_400_000,
  PT3H: 10_800_000,
  PT1H: 3_600_000,
  PT15M: 900_000,
  PT5M: 300_000,
}

export function isIntervalLength(value: unknown): value is IntervalLength {
  return typeof value === 'string' && Object.hasOwn(LENGTHS_MS, value)
}

/** One time partition of the event log: the keys from `from` (inclusive) to `below` (exclusive). */
export interface Interval {
  readonly from: string
  readonly below: string
}

/** Divides time into the event log's partitions (intervals), which have equal length and are aligned to UTC. */
export class IntervalCalendar {
  readonly #lengthMs: number
  /** The cached result of `openAt`, valid during the time partition that starts at `current`. */
  #open: { readonly current: number; readonly keys: Interval } | undefined

  constructor(length: IntervalLength) {
    this.#lengthMs = LENGTHS_MS[length]
  }

  /**
   * Returns the range of keys that new events may have at `nowMs`. It spans the previous, the current and the next time
   * partition. The next one is included to allow for clock skew.
   */
  openAt(nowMs: number): Interval {
    const current = this.#startOf(nowMs)
    if (this.#open?.current !== current) {
      const from = keyAt(current - this.#lengthMs)
      this.#open = { current, keys: { from, below: keyAt(current + 2 * this.#lengthMs) } }
    }
    return this.#open.keys
  }

  of(key: string): Interval {
    const timeMs = keyTimeMs(key)
    if (timeMs === undefined) throw skerryError('EVENTS_KEY_INVALID', key)
    const start = this.#startOf(timeMs)
    return { from: keyAt(start), below: keyAt(start + this.#lengthMs) }
  }

  startAt(timeMs: number): string {
    return keyAt(this.#startOf(timeMs))
  }

  untilNextMs(nowMs: number): number {
    return this.#startOf(nowMs) + this.#lengthMs - nowMs
  }

  #startOf(timeMs: number): number {
    return Math.floor(timeMs / this.#lengthMs) * this.#lengthMs
  }
}
