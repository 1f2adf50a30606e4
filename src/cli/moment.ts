import { skerryError } from '../core/errors.ts'
import { momentIn } from '../core/moment.ts'

/**
 * Parses a date or time into Unix milliseconds. Uses the local time zone unless the text names one.
 * @param others the other formats that the flag accepts, to list in the error message
 * @throws SKERRY_OPTION_INVALID if there is no such time
 */
export function millisecondsAt(flag: string, text: string, others: string): number {
  const time = Date.parse(momentIn(text) ?? '')
  if (time >= 0) return time
  const why = `use a date such as 2026-01-31, a time such as 2026-01-31T18:00, or ${others}`
  throw skerryError('OPTION_INVALID', flag, text, why)
}

const UNIT_MS: Readonly<Record<string, number>> = {
  ...{ m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 },
}

/** Parses an age such as `24h` or `7d`, or a date or time, into Unix milliseconds. */
export function pastTimeAt(flag: string, text: string): number {
  const [, count, unit] = /^(\d{1,6})([mhdw])$/.exec(text) ?? []
  if (unit !== undefined) return Math.max(0, Date.now() - Number(count) * UNIT_MS[unit]!)
  return millisecondsAt(flag, text, '24h or 7d')
}

/** Parses the start of a time range, given as a date or in nanoseconds, into nanoseconds. */
export function beginningAt(flag: string, text: string | undefined): string | undefined {
  if (text === undefined || NANOSECONDS.test(text)) return text
  return nanoseconds(millisecondsAt(flag, text, OTHERS))
}

/** Parses the end of a time range into nanoseconds. A date without a time includes that whole day. */
export function endAt(flag: string, text: string | undefined): string | undefined {
  if (text === undefined || NANOSECONDS.test(text)) return text
  const end = new Date(millisecondsAt(flag, text, OTHERS))
  if (/[T ]/i.test(text)) return nanoseconds(end.getTime())
  end.setDate(end.getDate() + 1)
  return String(BigInt(nanoseconds(end.getTime())) - 1n)
}

const NANOSECONDS = /^-?\d+$/

const OTHERS = 'nanoseconds since 1970'

function nanoseconds(milliseconds: number): string {
  return String(BigInt(milliseconds) * 1_000_000n)
}
