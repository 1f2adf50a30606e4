import { skerryError } from '../../core/errors.ts'
import { jsonKind, jsonMembers, membersIn } from '../../core/json.ts'
import { NEWLINE } from '../text.ts'
import { csvCell } from './csv-cell.ts'
import {
  type ColumnType,
  DATA_HEADING,
  type Heading,
  headingText,
  PATH_HEADING,
} from './headings.ts'

/** Limit on the entries of a table. They wait in memory, since the header depends on all of them. */
const MAX_BYTES = 256 * 1024 * 1024

/** Limit on the columns. Entries with ids as member names would give a vast table of empty cells. */
const MAX_COLUMNS = 1000

const PIECE_CHARACTERS = 64 * 1024

/** Without this mark, Excel reads UTF-8 as the code page of its machine. */
const BYTE_ORDER_MARK = '\ufeff'

/**
 * Converts the NDJSON of an export to a table with a column for each member, ordered by path.
 * @throws SKERRY_FILE_FAILED beyond the limits
 */
export async function* tablePieces(
  ndjson: AsyncIterable<Uint8Array>,
  file: string,
  delimiter: string,
): AsyncGenerator<Uint8Array> {
  const entries = await dataByPath(ndjson, file)
  const headings = headingsOf(entries, file)
  const hasData = [...entries.values()].some((data) => jsonKind(data) !== 'object')
  const lineOf = (path: string, cells: string[], data: string): string =>
    `${[path, ...cells, ...(hasData ? [data] : [])].map(csvCell).join(delimiter)}\r\n`
  let piece = BYTE_ORDER_MARK + lineOf(PATH_HEADING, headings.map(headingText), DATA_HEADING)
  for (const [path, data] of entries) {
    const members = membersOf(data)
    const cells = headings.map(({ name, type }) => cellOf(members?.get(name), type))
    piece += lineOf(path, cells, members === undefined ? data : '')
    if (piece.length < PIECE_CHARACTERS) continue
    yield Buffer.from(piece)
    piece = ''
  }
  yield Buffer.from(piece)
}

async function dataByPath(
  ndjson: AsyncIterable<Uint8Array>,
  file: string,
): Promise<Map<string, string>> {
  const pieces: Uint8Array[] = []
  let length = 0
  for await (const piece of ndjson) {
    length += piece.length
    if (length > MAX_BYTES) throw tooLarge(file, `${MAX_BYTES} bytes of entries`)
    pieces.push(piece)
  }
  const bytes = Buffer.concat(pieces)
  const entries = new Map<string, string>()
  for (let at = 0; at < length;) {
    const end = bytes.indexOf(NEWLINE, at) + 1 || length
    const entry = jsonMembers(bytes.toString('utf8', at, end))
    entries.set(JSON.parse(entry.get('path')!) as string, entry.get('data')!)
    at = end
  }
  return new Map([...entries].sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** Gives each member the plainest type from which all its values can be read again. */
function headingsOf(entries: ReadonlyMap<string, string>, file: string): Heading[] {
  const columns = new Map<string, { type: ColumnType; count: number; hasEmpty: boolean }>()
  for (const data of entries.values()) {
    for (const [name, value] of membersOf(data) ?? []) {
      const type = typeOf(value)
      const column = columns.get(name) ?? { type, count: 0, hasEmpty: false }
      if (column.type !== type) column.type = 'json'
      column.hasEmpty ||= value === '""'
      column.count++
      columns.set(name, column)
    }
    if (columns.size > MAX_COLUMNS) throw tooLarge(file, `${MAX_COLUMNS} columns`)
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

function membersOf(data: string): Map<string, string> | undefined {
  return jsonKind(data) === 'object' ? membersIn(data) : undefined
}

function tooLarge(file: string, limit: string): Error {
  const why = `a table has at most ${limit}; choose entries by --key, or export to .ndjson`
  return skerryError('FILE_FAILED', file, why)
}
