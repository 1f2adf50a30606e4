const MOMENT =
  /^(\d{4})-(\d\d)-(\d\d)(?:[T ]([01]\d|2[0-3]):[0-5]\d(?::[0-5]\d(?:\.\d{1,9})?)?(?:Z|[+-][01]\d:[0-5]\d)?)?$/i

const DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]

/**
 * Normalises a user's ISO date or time for `Date.parse`. Input without a time zone means local time, even a bare date.
 * Returns undefined for an impossible date (30 February) or an ambiguous one (03/04/2026).
 */
export function momentIn(text: string): string | undefined {
  const [, year, month, day, hour] = MOMENT.exec(text) ?? []
  if (year === undefined) return undefined
  const isLeap = Number(year) % 4 === 0 && (Number(year) % 100 !== 0 || Number(year) % 400 === 0)
  const days = month === '02' && isLeap ? 29 : (DAYS[Number(month) - 1] ?? 0)
  if (Number(day) < 1 || Number(day) > days) return undefined
  return hour === undefined ? `${text}T00:00` : text.toUpperCase().replace(' ', 'T')
}
