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
