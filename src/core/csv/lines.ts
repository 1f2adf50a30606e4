import { jsonKind, fieldsIn } from '../json.ts'
import { isChecksumField } from '../migration.ts'
import { entryChecksums } from './checksums.ts'
import { csvCell } from './csv-cell.ts'
import {
  type ColumnType,
  DATA_HEADING,
  type Heading,
  headingText,
  PATH_HEADING,
  UPDATED_HEADING,
  versionCell,
} from './headings.ts'

/** Limit on the columns. Entries with ids as field names would give a vast table of empty cells. */
const MAX_COLUMNS = 1000

/** Without this mark, Excel reads UTF-8 as the code page of its machine. */
const BYTE_ORDER_MARK = '\ufeff'

/** Makes the error for a table that exceeds a limit, such as `1000 columns`. */
type TooLarge = (limit: string) => Error

/**
 * Formats entries as CSV with a column for each field, which `skerry import` reads again.
 * @param entries the JSON texts by path, in the order of the rows
 * @param timestamps the time of each entry's last write, for a last column
 */
export function* tableLines(
  entries: ReadonlyMap<string, string>,
  timestamps: ReadonlyMap<string, bigint> | undefined,
  delimiter: string,
  tooLarge: TooLarge,
): Generator<string> {
  const headings = headingsOf(entries, tooLarge)
  const hasData = [...entries.values()].some((data) => jsonKind(data) !== 'object')
  const lineOf = (path: string, cells: string[], data: string, time: string): string => {
    const all = [path, ...cells, ...(hasData ? [data] : []), ...(timestamps ? [time] : [])]
    return `${all.map(csvCell).join(delimiter)}\r\n`
  }
  yield (
    BYTE_ORDER_MARK + lineOf(PATH_HEADING, headings.map(headingText), DATA_HEADING, UPDATED_HEADING)
  )
  for (const [path, data] of entries) {
    const fields = fieldsOf(data)
    const cells = headings.map(({ name, type }) => cellOf(fields?.get(name), type))
    const version = timestamps ? versionCell(timestamps.get(path) ?? 0n, entryChecksums(data)) : ''
    yield lineOf(path, cells, fields === undefined ? data : '', version)
  }
}

/** Gives each field the plainest type from which all its values can be read again. */
function headingsOf(entries: ReadonlyMap<string, string>, tooLarge: TooLarge): Heading[] {
  const columns = new Map<string, { type: ColumnType; count: number; hasEmpty: boolean }>()
  for (const data of entries.values()) {
    for (const [name, value] of fieldsOf(data) ?? []) {
      if (isChecksumField(name, value)) continue
      const type = typeOf(value)
      const column = columns.get(name) ?? { type, count: 0, hasEmpty: false }
      if (column.type !== type) column.type = 'json'
      column.hasEmpty ||= value === '""'
      column.count++
      columns.set(name, column)
    }
    if (columns.size > MAX_COLUMNS) throw tooLarge(`${MAX_COLUMNS} columns`)
  }
  return Array.from(columns, ([name, { type, count, hasEmpty }]) => {
    if (type !== 'text' || count === entries.size) return { name, type }
    return { name, type: hasEmpty ? 'json' : 'optional' }
  })
}

function typeOf(value: string): ColumnType {
  const kind = jsonKind(value)
  if (kind !== 'string') return kind === 'number' ? 'number' : 'json'
  // A text file holds neither NUL nor half a surrogate pair.
  return /[\0\p{Cs}]/u.test(JSON.parse(value) as string) ? 'json' : 'text'
}

function cellOf(value: string | undefined, type: ColumnType): string {
  if (value === undefined) return ''
  return type === 'text' || type === 'optional' ? (JSON.parse(value) as string) : value
}

function fieldsOf(data: string): Map<string, string> | undefined {
  return jsonKind(data) === 'object' ? fieldsIn(data) : undefined
}
