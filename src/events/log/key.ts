import type { Env } from '../../core/env.ts'
import { hashOf } from '../peers/peers.ts'

export type KeyGenerator = () => string

/** Options of a key generator. The process and node ids keep different generators' keys distinct. */
export interface KeyGeneratorOptions {
  readonly env: Pick<Env, 'now'>
  /** The process id. Concurrent processes on a node need ids that differ modulo 1,000,000. */
  readonly process: number
  /** The node's name, which must be the same for all its processes. */
  readonly node: string
}

const NS_PER_US = 1_000n
const PROCESSES = 1_000_000

/**
 * Creates a generator of unique, time-ordered event keys. Its keys never repeat, even if the clock steps back.
 *
 * A key is the UTC time to the microsecond (`YYYYMMDDThhmmssffffff`), plus six digits that identify the process. Those
 * digits also depend on the node's name, since containers often share the process id 1.
 *
 * @example
 * const generateKey = createKeyGenerator({ env, process: 4242, node: 'n1' })
 * generateKey() // '20130927T005240652508858176'
 */
export function createKeyGenerator(options: KeyGeneratorOptions): KeyGenerator {
  const { env, node } = options
  const source = String((options.process + hashOf(node)) % PROCESSES).padStart(6, '0')
  let lastUs = 0n
  let lastSecond = -1n
  let secondText = ''
  return () => {
    const nowUs = env.now() / NS_PER_US
    lastUs = nowUs > lastUs ? nowUs : lastUs + 1n
    const second = lastUs / 1_000_000n
    if (second !== lastSecond) {
      lastSecond = second
      secondText = timeText(Number(second) * 1_000).slice(0, 15)
    }
    return secondText + String(lastUs % 1_000_000n).padStart(6, '0') + source
  }
}

const KEY = /^\d{8}T\d{18}$/

/** Caches the result for the date and time (to the second) of the last key parsed. Consecutive keys often share it. */
let last: { readonly second: string; readonly ms: number | undefined } = { second: '', ms: 0 }

/** The time in an event key, in milliseconds since the epoch; undefined for an invalid key. */
export function keyTimeMs(key: string): number | undefined {
  if (!KEY.test(key)) return undefined
  const second = key.slice(0, 15)
  if (last.second !== second) last = { second, ms: secondMs(second) }
  return last.ms === undefined ? undefined : last.ms + Number(key.slice(15, 18))
}

/** Parses `YYYYMMDDThhmmss` into milliseconds since the epoch; undefined for an invalid date or time. */
function secondMs(second: string): number | undefined {
  // Temporal would take a leap second for the second before it.
  if (second.endsWith('60')) return undefined
  try {
    return Temporal.Instant.from(`${second}Z`).epochMilliseconds
  } catch {
    return undefined
  }
}

/** Returns the lowest possible event key for a time, to be used as a range bound. */
export function keyAt(timeMs: number): string {
  return timeText(timeMs).padEnd(27, '0')
}

const MS_PER_DAY = 86_400_000

/** Formats a time as `YYYYMMDDThhmmsslll`. */
function timeText(timeMs: number): string {
  const days = Math.floor(timeMs / MS_PER_DAY)
  const ms = timeMs - days * MS_PER_DAY
  const [year, month, day] = dateOf(days)
  const pad = (value: number, digits: number) => String(value).padStart(digits, '0')
  const hours = Math.floor(ms / 3_600_000)
  const minutes = Math.floor(ms / 60_000) % 60
  const seconds = Math.floor(ms / 1_000) % 60
  const date = pad(year, 4) + pad(month, 2) + pad(day, 2)
  return `${date}T${pad(hours, 2)}${pad(minutes, 2)}${pad(seconds, 2)}${pad(ms % 1_000, 3)}`
}

// Dates are computed here, since Temporal takes five times as long to format one. Years begin in March, so that the
// leap day comes last. After Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms".

const DAYS_PER_ERA = 146_097
const EPOCH_SHIFT = 719_468

function dateOf(days: number): [year: number, month: number, day: number] {
  const shifted = days + EPOCH_SHIFT
  const era = Math.floor(shifted / DAYS_PER_ERA)
  const dayOfEra = shifted - era * DAYS_PER_ERA
  const leaps =
    Math.floor(dayOfEra / 1_460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096)
  const yearOfEra = Math.floor((dayOfEra - leaps) / 365)
  const dayOfYear = dayOfEra - daysBefore(yearOfEra)
  const shiftedMonth = Math.floor((5 * dayOfYear + 2) / 153)
  const day = dayOfYear - Math.floor((153 * shiftedMonth + 2) / 5) + 1
  const month = shiftedMonth < 10 ? shiftedMonth + 3 : shiftedMonth - 9
  return [yearOfEra + era * 400 + (month <= 2 ? 1 : 0), month, day]
}

/** Counts the days from the start of the calendar's 400-year leap cycle to the start of a year in that cycle. */
function daysBefore(yearOfEra: number): number {
  return yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100)
}
