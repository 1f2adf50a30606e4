import { joinMembers } from '../../../../core/json.ts'
import { columnsOf, type Fields } from './columns.ts'
import { NumberFormat } from './numbers.ts'
import { type TableLine, lineFault, type Row } from './row.ts'

export interface TableOptions extends Fields {
  readonly id?: string | undefined
  /** True imports every line below the header, even a line that looks like a row of units or totals. */
  readonly allRows?: boolean | undefined
  readonly leftOut: (line: number, text: string) => void
}

const SAMPLE_ROWS = 50

/** Matches the label of a totals row in common languages. Also matches the end of a Markdown code block. */
const TOTAL =
  /^(grand |sub)?-?totale?s?\b|^(gesamt|zwischen)?summe\b|^gesamt\b|^insgesamt\b|^sum\b|^somme\b|^suma\b|^totaal\b|^итого|^合計|^总计|^```$/i

/** Matches a unit such as `EUR`, `(kg)` or `[m²]`; some tables have a row of units under the header. */
const UNIT =
  /^(\(.+\)|\[.+\]|-|%|[€$£¥]|°[CF]|EUR|USD|GBP|CHF|JPY|kg|g|mg|t|lbs?|oz|km|m|cm|mm|m[²³23]|l|ml|h|min|s|ms|pcs|stk|kWh|W|V|A)\.?$/i

/**
 * Converts each line under the header to a record. Fields are text unless declared numeric, so `01067` keeps its
 * zero.
 * @throws SKERRY_FILE_INVALID naming the line
 */
export function tableRows(lines: readonly TableLine[], file: string, options: TableOptions): Row[] {
  const { header, records } = options.allRows
    ? { header: lines[0], records: lines.slice(1) }
    : findHeaderAndRecords(lines, file, options)
  if (header === undefined) return []
  const columns = columnsOf(namesIn(header, file), options)
  const numbers = new NumberFormat(file, options.decimal)
  numbers.learn(records, columns)
  return records.map((record) => {
    assertNamed(record, header, file)
    const members = columns.map(({ name, at, isNumber }): [string, string] => {
      // Spreadsheets leave out empty fields at the end of a line.
      const cell = record.cells[at] ?? ''
      return [name, isNumber ? numbers.read(cell, name, record.line) : JSON.stringify(cell)]
    })
    return { line: record.line, data: joinMembers(new Map(members)) }
  })
}

function namesIn({ line, cells }: TableLine, file: string): string[] {
  const names = cells.map((name) => name.trim())
  const twice = names.find((name, at) => name !== '' && names.indexOf(name) !== at)
  if (twice !== undefined) throw lineFault(file, line, `two columns are called '${twice}'`)
  return names
}

function assertNamed({ line, cells }: TableLine, header: TableLine, file: string): void {
  const unnamed = cells.findIndex((cell, at) => cell !== '' && !header.cells[at]?.trim())
  if (unnamed < 0) return
  const where = `the header, which is line ${header.line}`
  throw lineFault(file, line, `field ${unnamed + 1} has no name in ${where}`)
}

/** Finds the header, and leaves out titles above it, units under it and totals at the end. */
function findHeaderAndRecords(
  lines: readonly TableLine[],
  file: string,
  { leftOut, id }: TableOptions,
) {
  // A line with only the name of the id column is a header, not a title.
  const isTitle = ([cell = '', ...others]: readonly string[]): boolean =>
    others.length === 0 && cell !== id && !/^id$/i.test(cell.trim())
  const leave = ({ line, cells }: TableLine): void => leftOut(line, filled(cells).join(' '))
  let first = 0
  if (typicalWidth(lines) > 1) {
    while (first < lines.length && isTitle(filled(lines[first]!.cells))) first++
  }
  const header = lines[first]
  const titles = lines.slice(0, first)
  if (header !== undefined && first > 0 && filled(header.cells).some(isNumeric)) {
    const why = `no header with the names of the columns is above it, only '${titles[0]!.cells[0]}'`
    throw lineFault(file, header.line, why)
  }
  let records = lines.slice(first + 1)
  titles.forEach(leave)
  const [units] = records
  if (units !== undefined && records.length > 1 && isUnits(units, header!)) {
    leave(units)
    records = records.slice(1)
  }
  const totals = records.at(-1)
  if (totals !== undefined && records.length > 1 && isTotal(totals)) {
    leave(totals)
    records = records.slice(0, -1)
  }
  return { header, records }
}

/** Returns the median number of non-empty fields in the first lines of a table. */
function typicalWidth(lines: readonly TableLine[]): number {
  const widths = lines.slice(0, SAMPLE_ROWS).map(({ cells }) => filled(cells).length)
  return widths.sort((a, b) => a - b)[widths.length >> 1] ?? 0
}

function isUnits({ cells }: TableLine, header: TableLine): boolean {
  return filled(header.cells).length > 1 && filled(cells).every((cell) => UNIT.test(cell.trim()))
}

function isTotal({ cells }: TableLine): boolean {
  const [label, ...others] = filled(cells)
  return label !== undefined && TOTAL.test(label.trim()) && others.every(isNumeric)
}

function isNumeric(cell: string): boolean {
  return /^[^\p{L}]*\d[^\p{L}]*$/u.test(cell)
}

function filled(cells: readonly string[]): string[] {
  return cells.filter((cell) => cell.trim() !== '')
}
