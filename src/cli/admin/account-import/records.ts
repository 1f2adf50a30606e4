import { excerpt } from '../../../core/errors/excerpt.ts'
import { fieldsIn, jsonKind } from '../../../core/json.ts'
import { csvLines } from '../../transfer/import/csv.ts'
import { collectionsIn, elementRows, jsonRows } from '../../transfer/import/json.ts'
import { lineFault, type Row } from '../../transfer/import/row.ts'
import { allBytes, decodeFile } from '../../transfer/import/source.ts'

/** How the exports of databases write a missing value in CSV. */
const NULL_CELL = /^(|NULL|null|\\N)$/

export interface ReadFlags {
  readonly encoding?: string
  readonly delimiter?: string
}

export interface Refusal {
  readonly line: number
  readonly why: string
}

/** One row of a table, or one JSON object. */
export interface UserRecord {
  readonly line: number
  /** The text of each field; undefined if it is empty. A value of JSON that is not a string is its JSON. */
  readonly fields: ReadonlyMap<string, string | undefined>
}

/**
 * Reads the records of a CSV, JSON or NDJSON file.
 * @throws SKERRY_FILE_FAILED, or SKERRY_FILE_INVALID if its syntax is broken
 */
export async function readUserRecords(
  file: string,
  { encoding, delimiter }: ReadFlags,
): Promise<(UserRecord | Refusal)[]> {
  const text = decodeFile(await allBytes(file), file, encoding)
  if (text.trim() === '') throw lineFault(file, 1, 'the file is empty')
  if (!/^\s*[[{]/.test(text)) return parseTable(text, file, delimiter)
  // Firebase puts the list into an object.
  const list = collectionsIn(text, file)?.find(({ key }) => key === 'users')
  const isWrapped = list !== undefined && jsonKind(list.data) === 'array'
  return (isWrapped ? elementRows(list.data, list.line) : jsonRows(text, file, 'email')).map(
    parseObject,
  )
}

function parseObject({ line, data }: Row): UserRecord | Refusal {
  if (jsonKind(data) !== 'object') return { line, why: 'it is not an object' }
  const fields = Array.from(fieldsIn(data), ([name, json]) => {
    // A number keeps all its digits.
    const text = jsonKind(json) === 'string' ? (JSON.parse(json) as string).trim() : json
    return [name, json === 'null' || text === '' ? undefined : text] as const
  })
  return { line, fields: new Map(fields) }
}

function parseTable(text: string, file: string, delimiter?: string): (UserRecord | Refusal)[] {
  const [header, ...rows] = csvLines(text, file, delimiter).lines
  if (header === undefined) throw lineFault(file, 1, 'the file is empty')
  const names = header.cells.map((cell) => cell.trim())
  const repeated = names.find((name, at) => name !== '' && names.indexOf(name) < at)
  // Without a header, the cells are a user's data, which may be a password.
  if (repeated !== undefined && names.some((name) => /^e-?mail/i.test(name)))
    throw lineFault(file, header.line, `two columns are named '${excerpt(repeated)}'; rename one`)
  return rows.map(({ line, cells }) => {
    // The missing cells of a line that was cut off may have said that the user is blocked.
    if (cells.length !== names.length)
      return { line, why: `it has ${cells.length} fields, and the header has ${names.length}` }
    const texts = cells.map((cell) => (NULL_CELL.test(cell.trim()) ? undefined : cell.trim()))
    return { line, fields: new Map(names.map((name, at) => [name, texts[at]])) }
  })
}
