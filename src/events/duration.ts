const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

const DURATION = /^P(?:([1-9]\d{0,4})(D|W)|T([1-9]\d{0,5})H)$/

/** Parses a duration such as `P400D`, `P52W` or `PT36H` into milliseconds; undefined if invalid. */
export function durationMs(text: unknown): number | undefined {
  const match = typeof text === 'string' ? DURATION.exec(text) : null
  if (!match) return undefined
  const [, days, unit, hours] = match
  if (hours !== undefined) return Number(hours) * HOUR_MS
  return Number(days) * (unit === 'W' ? 7 : 1) * DAY_MS
}
