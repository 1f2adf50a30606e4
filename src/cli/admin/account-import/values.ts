// Reads booleans and times as databases, spreadsheets and scripts write them.
import { isJson } from '../../transfer/import/printouts.ts'

const TRUE = /^(true|t|yes|y|1)$/i
const FALSE = /^(false|f|no|n|0)$/i

/** Matches what MySQL, Go and Unix write for a time that was never set. */
const ZERO_TIME = /^(000[01]-|1970-01-01)/

/** Matches the zone of a time in ISO's form, which Rails sets apart by a space. */
const ZONE = /(?<=:\d\d(?:\.\d+)?) ?(Z|UTC|[+-]\d\d(?::?\d\d)?)$/i

/** Matches a date as a spreadsheet shows it. Day and month may be in either order. */
const LOCAL_DATE = /^([0-3]?\d[-/.][0-3]?\d[-/.](\d\d){1,2}|\d{4}[/.][01]?\d[/.][0-3]?\d)(,? |$)/

export function parseBoolean(text: string): boolean | undefined {
  if (TRUE.test(text)) return true
  return FALSE.test(text) ? false : undefined
}

/** Reads a boolean, or the time at which something became true. Returns undefined for any other text. */
export function parseFlag(text: string): boolean | undefined {
  const time = parseTime(text) ?? NaN
  // Columns that can't be null have a time such as 1900-01-01 or 9999-12-31 for "never".
  const isTime = (time > 0 && time < Date.UTC(9000)) || LOCAL_DATE.test(text)
  return parseBoolean(text) ?? (isTime || undefined)
}

export function isZeroTime(text: string): boolean {
  return ZERO_TIME.test(unwrapMongoDate(text))
}

/** Reads a time as milliseconds since 1970. One without a zone is in UTC. Returns undefined unless it is unambiguous. */
export function parseTime(given: string): number | undefined {
  const text = unwrapMongoDate(given)
  if (ZERO_TIME.test(text)) return undefined
  if (/^-?infinity$/i.test(text)) return text.startsWith('-') ? -Infinity : Infinity
  if (/^\d{9,10}(\.\d+)?$/.test(text)) return Number(text) * 1000
  // Twelve digits may be seconds too, as in the last one of the year 9999.
  if (/^\d{13}$/.test(text) || (text !== given && /^\d{11,16}$/.test(text))) return Number(text)
  if (!/^\d{4}-\d\d-\d\d/.test(text)) return undefined
  const [, zone = 'UTC'] = ZONE.exec(text) ?? []
  try {
    const time = Temporal.PlainDateTime.from(text.replace(ZONE, ''))
    return time.toZonedDateTime(zone.replace(/^z$/i, 'UTC')).epochMilliseconds
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}

/** Unwraps `{"$date":"2026-…"}`, `{"$date":1767…}` and `{"$date":{"$numberLong":"1767…"}}`. */
function unwrapMongoDate(text: string): string {
  if (!text.startsWith('{') || !isJson(text)) return text
  const { $date } = JSON.parse(text) as { $date?: unknown }
  const { $numberLong: time = $date } = Object($date) as { $numberLong?: unknown }
  return typeof time === 'string' || typeof time === 'number' ? String(time) : text
}
