// Formats figures for display, the same way in the dashboard and on the command line.

const UNITS: readonly (readonly [unit: string, seconds: number])[] = [
  ['d', 86_400],
  ['h', 3600],
  ['min', 60],
  ['s', 1],
]

/** Formats a duration in its largest units, at most `parts` of them: `93784000` → `1 d 2 h`. */
export function spanOf(ms: number, parts = 2): string {
  let rest = Math.max(0, Math.floor(ms / 1000))
  const found: string[] = []
  for (const [unit, size] of UNITS) {
    const count = Math.floor(rest / size)
    rest -= count * size
    // Stop at a zero unit: `1 d 5 s` is needlessly precise.
    if (count === 0 && found.length > 0) break
    if (count > 0) found.push(`${count} ${unit}`)
  }
  return found.slice(0, parts).join(' ') || '0 s'
}

/** Formats a time in UTC: `0` → `1970-01-01T00:00:00.000Z`. */
export function formatTime(ms: number): string {
  // oxlint-disable-next-line no-restricted-globals -- It converts a given time, and reads no clock.
  return new Date(ms).toISOString()
}

/** Groups the digits of a number: `1204` → `1,204`. */
export function countOf(count: number): string {
  return String(count).replace(/\B(?=(\d{3})+$)/g, ',')
}

/** Formats a count with its noun: `1 thing`, `1,204 things`. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${countOf(count)} ${count === 1 ? one : many}`
}

/** Joins names for a sentence: `a`, `a and b`, `a, b, c and 3 more`. */
export function listed(names: readonly string[], most = 3): string {
  if (names.length <= 1) return names.join()
  const shown = names.length > most + 1 ? names.slice(0, most) : names.slice(0, -1)
  const rest = names.length - shown.length
  return `${shown.join(', ')} and ${rest === 1 ? names.at(-1)! : `${rest} more`}`
}

/** Formats a size: `1_250_000_000` → `1.3 GB`, `9_400_000` → `9 MB`. */
export function sizeWords(bytes: number): string {
  if (bytes < 1000) return `${bytes} B`
  if (bytes >= 1e9) return `${(bytes / 1e9).toFixed(1)} GB`
  return bytes >= 1e6 ? `${Math.round(bytes / 1e6)} MB` : `${Math.ceil(bytes / 1000)} kB`
}

/** Describes what fills a disk, as a sentence to put before another; empty if unknown. */
export function fillingWords(filledBy: readonly (readonly [string, number])[] = []): string {
  const parts = filledBy.map(([what, bytes]) => `${what} (${sizeWords(bytes)})`)
  return parts.length === 0 ? '' : `It is filled by ${listed(parts)}. `
}

/** Names the cause of a device's refused write. The code of a patch without its entry may blame a permission. */
export function refusalWords({
  code,
  why,
}: {
  readonly code: string
  readonly why?: string
}): string {
  return why === 'deleted' || why === 'missing' ? `a patch of a ${why} entry` : code
}
