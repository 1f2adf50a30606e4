import { excerpt } from '../../../core/errors/excerpt.ts'
import { joinFields } from '../../../core/json.ts'
import {
  DATA_HEADING,
  headingIn,
  PATH_HEADING,
  UPDATED_HEADING,
  versionInCell,
} from '../../../core/csv/headings.ts'
import { type Column, chosenColumns, type Fields } from './columns.ts'
import { headerFault } from './header.ts'
import { isExport, type Layout, layoutOf, type LayoutOptions } from './layout.ts'
import { type Decimals, NumberFormat } from './numbers.ts'
import { plainName } from './plain-name.ts'
import { assertNoSqlEntries, isJson } from './printouts.ts'
import { exportedFrom, type TableLine, lineFault, type Row } from './row.ts'
import { looksBoolean, looksNumeric, summaryOf } from './summary.ts'

export interface TableOptions extends Fields, LayoutOptions, Decimals {}

/**
 * Converts each line under the header to a record. Fields are text unless declared otherwise, so `01067` keeps its
 * zero.
 * @throws SKERRY_FILE_INVALID naming the line
 */
export function tableRows(lines: readonly TableLine[], file: string, options: TableOptions): Row[] {
  const { header, records } = layoutOf(lines, file, options)
  const isOurs = isExport(header)
  const all = columnsIn(header)
  const columns = chosenColumns(all, options)
  assertUnique(columns, all, header, file)
  assertNamed({ header, records }, lines, file, options)
  const numbers = new NumberFormat(file, { records, columns, isExport: isOurs }, options)
  const rows = records.map((record) => {
    const present = columns.filter(({ at, type }) => !isOurs || type === 'text' || record.cells[at])
    const fields = present.map((each) => [each.name, valueOf(record, each, numbers, file)] as const)
    const empty = columns.flatMap(({ at, name }) => (record.cells[at]?.trim() ? [] : name))
    return { line: record.line, data: joinFields(new Map(fields)), empty }
  })
  for (const text of summaryOf(records, columns)) options.note(text)
  if (isOurs) return exportedRows(rows, records, header, file)
  assertNoSqlEntries(
    rows.map(({ data }) => data),
    file,
  )
  const id = (options.id ?? 'id').toLowerCase()
  const numeric = columns.filter(
    (each) => each.name.toLowerCase() !== id && looksNumeric(records, each),
  )
  if (numeric.length > 0) {
    const names = numeric.map(({ name }) => name).join(', ')
    options.note(`these look like numbers, but stay text without --number: ${names}`)
  }
  const truths = columns.filter((each) => looksBoolean(records, each)).map(({ name }) => name)
  if (truths.length > 0)
    options.note(`these look like booleans, but stay text without --boolean: ${truths.join(', ')}`)
  return rows
}

function valueOf(record: TableLine, column: Column, numbers: NumberFormat, file: string): string {
  const { name, at, type } = column
  // Spreadsheets leave out empty fields at the end of a line.
  const text = record.cells[at] ?? ''
  const cell = record.sheetCells?.[at]
  if (cell?.isUncalculated) {
    const why = `the formula in '${name}' has no result; recalculate and save it in a spreadsheet program`
    throw lineFault(file, record.line, why)
  }
  if (type === 'number') return cell?.number ?? numbers.read(text, column, record.line)
  if (type === 'boolean') return truthIn(text, name, record.line, file)
  return type === 'json' ? jsonIn(text, name, record.line, file) : JSON.stringify(text)
}

/** Reads a truth value as spreadsheets and databases write it; `null` for an empty cell. */
function truthIn(cell: string, name: string, line: number, file: string): string {
  const text = cell.trim()
  if (text === '') return 'null'
  if (/^(true|t|yes|y|1|wahr|ja|vrai|oui|verdadero|sí)$/i.test(text)) return 'true'
  if (/^(false|f|no|n|0|falsch|nein|faux|non|falso)$/i.test(text)) return 'false'
  throw lineFault(
    file,
    line,
    `'${excerpt(cell)}' in '${name}' is not a boolean; write true or false`,
  )
}

function jsonIn(text: string, name: string, line: number, file: string): string {
  // Spreadsheets save these in capitals.
  if (text === 'TRUE' || text === 'FALSE') return text.toLowerCase()
  if (isJson(text)) return text.trim()
  throw lineFault(
    file,
    line,
    `'${name}' holds JSON, where a text needs quotes, but has: ${excerpt(text)}`,
  )
}

/** Completes the rows of an export from its special columns: path, time, and data that is not an object. */
function exportedRows(
  rows: readonly Row[],
  records: readonly TableLine[],
  header: TableLine,
  file: string,
): Row[] {
  const headings = header.cells.map(plainName)
  const [pathAt, dataAt] = [headings.indexOf(PATH_HEADING), headings.indexOf(DATA_HEADING)]
  const updatedAt = headings.indexOf(UPDATED_HEADING)
  return rows.map(({ line, data: fields, empty }, at) => {
    const { [pathAt]: path, [dataAt]: whole, [updatedAt]: updated } = records[at]!.cells
    if (whole && fields !== '{}')
      throw lineFault(file, line, `it has ${DATA_HEADING} and other fields`)
    const data = whole ? jsonIn(whole, DATA_HEADING, line, file) : fields
    return { line, data, empty, ...versionInCell(updated), ...(path && exportedFrom(path)) }
  })
}

function columnsIn(header: TableLine): Column[] {
  const isOurs = isExport(header)
  return header.cells.flatMap((cell, at): Column[] => {
    const name = cell.trim()
    if (name === '') return []
    if (!isOurs) return [{ at, name, type: 'text' }]
    return [PATH_HEADING, DATA_HEADING, UPDATED_HEADING].includes(plainName(cell))
      ? []
      : [{ at, ...headingIn(name) }]
  })
}

function assertUnique(
  chosen: readonly Column[],
  all: readonly Column[],
  header: TableLine,
  file: string,
): void {
  for (const { name } of chosen) {
    const places = all.filter((column) => column.name === name).map(({ at }) => at + 1)
    if (places.length === 1) continue
    const advice = `rename one, leave them out by --columns, or name all by --header-line ${header.line} --headings`
    throw lineFault(
      file,
      header.line,
      `columns ${places.join(' and ')} share the heading '${name}'; ${advice}`,
    )
  }
}

/** Refuses a cell without a heading. `--columns` may leave it out, unless it lies beyond the header's end. */
function assertNamed(
  { header, records }: Layout,
  lines: readonly TableLine[],
  file: string,
  { columns, headings }: TableOptions,
): void {
  const isUnnamed = (cell: string, at: number) =>
    cell !== '' && (columns ? at >= header.cells.length : !header.cells[at]?.trim())
  const record = records.find(({ cells }) => cells.some(isUnnamed))
  if (record === undefined) return
  const field = `field ${record.cells.findIndex(isUnnamed) + 1} has no name`
  if (headings !== undefined) throw lineFault(file, record.line, `${field} in --headings`)
  const advice = `quote a field that holds the delimiter, name all columns by --header-line ${header.line} --headings, or choose another --header-line`
  const why = `${field} in the header, which is line ${header.line}; ${advice}`
  throw headerFault(file, record.line, why, lines)
}
