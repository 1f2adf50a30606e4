import { unguarded } from '../../../core/csv/csv-cell.ts'
import { excerpt } from '../../../core/errors/excerpt.ts'
import { fieldsIn, jsonKind } from '../../../core/json.ts'
import { csvLines, type Dialect } from '../../transfer/import/csv.ts'
import { collectionsIn, elementRows, jsonRows } from '../../transfer/import/json.ts'
import { lineFault, type Row, type TableLine } from '../../transfer/import/row.ts'
import { allBytes, decodeFile } from '../../transfer/import/source.ts'

/** How the exports of databases write a missing value in CSV. */
const NULL_CELL = /^(|NULL|null|\\N)$/

/** Matches a cell that is a value and no heading: an address, a hash, a boolean or a number. */
const VALUE_CELL = /@|^\$2[aby]\$|^(true|false|\d+)$/i

const ADDRESS_HEADING = /^(primary.?)?e-?mail(.?address)?$/i

/** Stands for the name that a user has in an object of users. */
export const KEY_FIELD = '(key)'

export interface ReadFlags extends Dialect {
  readonly encoding?: string
}

/** The text of each field; undefined if it is empty. A value of JSON that is not a string is its JSON. */
export type Fields = ReadonlyMap<string, string | undefined>

export interface Refusal {
  readonly line: number
  readonly why: string
}

/** One row of a table, or one JSON object. */
export interface UserRecord {
  readonly line: number
  readonly fields: Fields
}

/**
 * Reads the records of a CSV, JSON or NDJSON file.
 * @throws SKERRY_FILE_FAILED, or SKERRY_FILE_INVALID if its syntax is broken
 */
export async function readUserRecords(
  file: string,
  flags: ReadFlags,
): Promise<(UserRecord | Refusal)[]> {
  const text = decodeFile(await allBytes(file), file, flags.encoding)
  if (text.trim() === '') throw lineFault(file, 1, 'the file is empty')
  if (!/^\s*[[{]/.test(text)) return parseTable(text, file, flags)
  return splitJson(text, file).map(parseObject)
}

function splitJson(text: string, file: string): Row[] {
  const fields = collectionsIn(text, file)
  if (fields === undefined) return jsonRows(text, file)
  // Firebase puts the list into an object.
  const list = fields.find(({ key, data }) => key === 'users' && jsonKind(data) === 'array')
  if (list !== undefined) return elementRows(list.data, list.line, file)
  return fields.every(({ data }) => jsonKind(data) === 'object')
    ? jsonRows(text, file)
    : [{ line: 1, data: text }]
}

function parseObject({ line, data, key }: Row): UserRecord | Refusal {
  if (jsonKind(data) !== 'object') return { line, why: 'it is not an object' }
  const fields = new Map<string, string | undefined>(key === undefined ? [] : [[KEY_FIELD, key]])
  for (const [name, json] of fieldsIn(data)) {
    // A number keeps all its digits.
    const text = jsonKind(json) === 'string' ? (JSON.parse(json) as string).trim() : json
    fields.set(name, json === 'null' || text === '' ? undefined : text)
  }
  return { line, fields }
}

function parseTable(text: string, file: string, dialect: Dialect): (UserRecord | Refusal)[] {
  const [header, ...rows] = csvLines(text, file, dialect).lines
  if (header === undefined) throw lineFault(file, 1, 'the file is empty')
  const names = parseHeader(header, file)
  const unguard = chooseUnguarding(names, rows, file)
  return rows.map(({ line, cells }) => {
    // The missing cells of a line that was cut off may have said that the user is blocked.
    if (cells.length !== names.length)
      return { line, why: `it has ${cells.length} fields, and the header has ${names.length}` }
    const texts = cells.map((cell) => unguard(cell.trim()))
    const values = texts.map((cell) => (NULL_CELL.test(cell) ? undefined : cell))
    return { line, fields: new Map(names.map((name, at) => [name, values[at]])) }
  })
}

function parseHeader({ line, cells }: TableLine, file: string): string[] {
  const names = cells.map((cell, at) => cell.trim() || `column ${at + 1}`)
  const hasAddress = names.some((name) => ADDRESS_HEADING.test(name))
  // No message may quote such a line, which may have a password.
  if (!hasAddress && names.some((name) => VALUE_CELL.test(name))) {
    const why = "it is a user, and CSV needs a header; add one with 'email', or export JSON"
    throw lineFault(file, line, why)
  }
  const repeated = names.find((name, at) => names.indexOf(name) < at)
  if (repeated === undefined) return names
  throw lineFault(file, line, `two columns are named '${excerpt(repeated)}'; rename one`)
}

/**
 * Returns the function that removes a cell's guard against formulas. Most programs put that apostrophe only before a
 * sign such as `=`, but Auth0 puts it before each text.
 */
function chooseUnguarding(
  names: readonly string[],
  rows: readonly TableLine[],
  file: string,
): (cell: string) => string {
  const column = names.findIndex((name) => ADDRESS_HEADING.test(name))
  const readAddress = ({ cells }: TableLine) => unguarded(cells[column]?.trim() ?? '')
  const guarded = rows.find((row) => readAddress(row).startsWith("'"))
  if (guarded === undefined) return unguarded
  const plain = rows.find(({ cells }) => /^[^'].*@/.test(cells[column]?.trim() ?? ''))
  if (plain === undefined) return (cell) => cell.replace(/^'/, '')
  const why = `its address begins with an apostrophe, and that of line ${plain.line} does not; remove it, or export JSON`
  throw lineFault(file, guarded.line, why)
}
