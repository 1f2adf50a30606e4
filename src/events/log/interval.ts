import { skerryError } from '../../core/errors.ts'
import { keyAt, keyTimeMs } from './key.ts'

/** ISO 8601 duration of a consolidation interval. */
export type IntervalLength = 'P1D' | 'PT3H' | 'PT1H' | 'PT15M' | 'PT5M'

const LENGTHS_MS: Readonly<Record<IntervalLength, number>> = {
  P1D: 86_400_000,
  PT3H: 10_800_000,
  PT1H: 3_600_000,
  PT15M: 900_000,
  PT5M: 300_000,
}

/** True if the value is a supported interval length. */
export function isIntervalLength(value: unknown): value is IntervalLength {
  return typeof value === 'string' && Object.hasOwn(LENGTHS_MS, value)
}

/** One time partition of the event log: the keys from `from` (inclusive) to `below` (exclusive). */
export interface Interval {
  readonly from: string
  readonly below: string
}

/**
 * The calendar of a log: it is cut into intervals of one length, in UTC. The current and the
 * previous one take events, and so does the next one, for the sake of clocks that differ.
 *
 * ```
 *   closed | previous | current | next | too far ahead
 *                        ^ now
 * ```
 */
export class IntervalCalendar {
  readonly #lengthMs: number
  /** Cached result of {@link openAt}, with the start time of the interval for which it is valid. */
  #open: { readonly current: number; readonly keys: Interval } | undefined

  constructor(length: IntervalLength) {
    this.#lengthMs = LENGTHS_MS[length]
  }

  /** The keys that may be put now. */
  openAt(nowMs: number): Interval {
    const current = this.#startOf(nowMs)
    if (this.#open?.current !== current) {
      const from = keyAt(current - this.#lengthMs)
      this.#open = { current, keys: { from, below: keyAt(current + 2 * this.#lengthMs) } }
    }
    return this.#open.keys
  }

  /** The interval that a key belongs to. @throws SKERRY_EVENTS_KEY_INVALID */
  of(key: string): Interval {
    const timeMs = keyTimeMs(key)
    if (timeMs === undefined) throw skerryError('EVENTS_KEY_INVALID', key)
    const start = this.#startOf(timeMs)
    return { from: keyAt(start), below: keyAt(start + this.#lengthMs) }
  }

  /** The first key of the interval in which a moment lies. */
  startAt(timeMs: number): string {
    return keyAt(this.#startOf(timeMs))
  }

  /** Time until the current interval ends, in milliseconds. */
  untilNextMs(nowMs: number): number {
    return this.#startOf(nowMs) + this.#lengthMs - nowMs
  }

  #startOf(timeMs: number): number {
    return Math.floor(timeMs / this.#lengthMs) * this.#lengthMs
  }
}
