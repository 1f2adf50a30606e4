/* oxlint-disable no-restricted-globals -- Dates here only convert given times in UTC, so nothing is read from the machine. */

/** The heading of the paths. It marks a table that `export` wrote, whose headings name their types. */
export const PATH_HEADING = '$path'

/** The heading of the column for non-object data, which is written as JSON. */
export const DATA_HEADING = '$data'

/** The heading of the time of each entry's last write. An update uses it to detect outdated rows. */
export const UPDATED_HEADING = '$updated'

/** The version of an entry, as recorded in an export. */
export interface ExportedVersion {
  /** The time of the entry's last write. */
  readonly stamp?: bigint | undefined
  /** The checksums of its fields. Only a table has them. */
  readonly checksums?: string | undefined
}

/**
 * Formats a timestamp in ISO form with nanoseconds, and checksums. The prefix keeps a spreadsheet from reading a date.
 */
export function versionCell(timestamp: bigint, checksums: string): string {
  const fraction = String(timestamp % 1_000_000n).padStart(6, '0')
  return `at ${new Date(Number(timestamp / 1_000_000n)).toISOString().slice(0, -1)}${fraction}Z ${checksums}`
}

/** Parses a cell written by {@link versionCell}. Other cells give an empty result. */
export function versionInCell(cell = ''): ExportedVersion {
  const [, time, fraction, checksums] =
    /^at (\d{4}-.{5}T.{8}\.\d{3})(\d{6})Z (\w+)$/.exec(cell) ?? []
  const ms = Date.parse(`${time}Z`)
  if (!fraction || !Number.isFinite(ms)) return {}
  return { stamp: BigInt(ms) * 1_000_000n + BigInt(fraction), checksums }
}

/** `optional` is text too. In an export, an empty cell of any type but `text` is a field that the entry lacks. */
export type ColumnType = 'text' | 'optional' | 'number' | 'json'

export interface Heading {
  readonly name: string
  readonly type: ColumnType
}

/** Writes a heading such as `stock:number`. Ambiguous characters in a name are escaped as in JSON. */
export function headingText({ name, type }: Heading): string {
  const escaped = name.replace(
    /^[\s$]|\s$|[:\\\p{Cc}\p{Cs}]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return type === 'text' && name !== '' ? escaped : `${escaped}:${type}`
}

export function headingIn(text: string): Heading {
  const [, escaped = text, type = 'text'] =
    /^(.*):\s*(text|optional|number|json)$/is.exec(text) ?? []
  const name = escaped
    .trimEnd()
    .replace(/\\u[\da-f]{4}/g, (escape) => JSON.parse(`"${escape}"`) as string)
  return { name, type: type.toLowerCase() as ColumnType }
}
