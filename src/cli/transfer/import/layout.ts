import { skerryError } from '../../../core/errors.ts'
import { PATH_HEADING } from '../../../core/csv/headings.ts'
import { describeLine, findHeader, headerFault } from './header.ts'
import { plainName } from './plain-name.ts'
import { filled, isNumeric, isSameRow, lineFault, type TableLine } from './row.ts'

export interface LayoutOptions {
  readonly id?: string | undefined
  /** True imports every line below the header, even a line that looks like a row of units or totals. */
  readonly allRows?: boolean | undefined
  /** The line of the header. All lines above it are left out. */
  readonly headerLine?: number | undefined
  /** The names of the columns. They replace the header if `headerLine` is given; otherwise the table has none. */
  readonly headings?: readonly string[] | undefined
  /** The lines to leave out, each as a number, `last`, or a range such as `1-5`. */
  readonly skipLines?: readonly string[] | undefined
  /** Called with each notice for the user. */
  readonly note: (text: string) => void
}

/** Matches the label of a totals row in common languages. Also matches the end of a Markdown code block. */
const TOTAL =
  /^(grand |sub)?-?totale?s?\b|^(gesamt|zwischen)?summe\b|^gesamt\b|^insgesamt\b|^sum\b|^somme\b|^suma\b|^totaal\b|^итого|^合計|^总计|^```$/i

/** Matches a unit such as `EUR`, `(kg)` or `[m²]`; some tables have a row of units under the header. */
const UNIT =
  /^(\(.+\)|\[.+\]|-|%|[€$£¥]|°[CF]|EUR|USD|GBP|CHF|JPY|kg|g|mg|t|lbs?|oz|km|m|cm|mm|m[²³23]|l|ml|h|min|s|ms|pcs|stk|kWh|W|V|A)\.?$/i

/** The lines at the top of a file in which the header is looked for. */
const SAMPLE_LINES = 50

export interface Layout {
  readonly header: TableLine
  readonly records: readonly TableLine[]
}

/**
 * Finds the header of a table, and the records under it.
 * @throws SKERRY_FILE_INVALID for a line that may or may not be a record, and for a table without records
 */
export function layoutOf(all: readonly TableLine[], file: string, options: LayoutOptions): Layout {
  const layout = splitAtHeader(all, file, options)
  const { header, records } = layout
  if (isExport(header)) return layout
  if (records.length === 0) {
    const why =
      'it is the header, and no record follows; if it is a record, name the columns by --headings'
    throw headerFault(file, header.line, why, all)
  }
  if (records.length > 1 && !options.allRows) {
    const unsure = (line: number, why: string, skip: string | number = line): Error =>
      lineFault(file, line, `${why}; say --skip-lines ${skip} to leave it out, or --all-rows`)
    const repeated = records.find((record) => isSameRow(record, header))
    if (repeated) throw unsure(repeated.line, 'it repeats the header')
    const first = records[0]!
    const last = records.at(-1)!
    if (isUnits(first, header)) throw unsure(first.line, 'it looks like a row of units')
    if (isTotal(last))
      throw unsure(
        last.line,
        'it looks like a row of totals',
        last === all.at(-1) ? 'last' : last.line,
      )
  }
  return layout
}

function splitAtHeader(all: readonly TableLine[], file: string, options: LayoutOptions): Layout {
  const { headerLine, headings, note } = options
  const lines = unskipped(all, options)
  const first = lines[0]
  if (first === undefined) throw lineFault(file, 1, 'it has no rows, or --skip-lines leaves none')
  if (headings !== undefined && headerLine === undefined) {
    return { header: { line: first.line, cells: headings }, records: lines }
  }
  let header: TableLine | undefined = first
  if (headerLine !== undefined) header = lines.find(({ line }) => line === headerLine)
  else if (!isExport(first)) {
    // A row of units looks like a second header, and has a message of its own.
    const others = lines
      .slice(0, SAMPLE_LINES)
      .filter((line, at) => at === 0 || !isUnits(line, lines[at - 1]!))
    header = findHeader(others, file, {
      id: options.id,
      afterGap: linesAfterGaps(all.slice(0, all.indexOf(others.at(-1)!) + 1)),
    })
  }
  if (header === undefined) {
    throw headerFault(file, headerLine!, '--header-line names it, but no row begins there', lines)
  }
  const index = lines.indexOf(header)
  for (const title of lines.slice(0, index)) {
    note(`line ${title.line} is above the header and left out: '${describeLine(title)}'`)
  }
  return {
    header: headings === undefined ? header : { line: header.line, cells: headings },
    records: lines.slice(index + 1),
  }
}

function linesAfterGaps(lines: readonly TableLine[]): Set<TableLine> {
  const found = new Set<TableLine>()
  let next = Infinity
  for (const each of lines) {
    if (each.line > next) found.add(each)
    // A quoted field of CSV may span lines.
    next = each.line + (each.sheetCells ? 1 : each.cells.join().split(/\r\n?|\n/).length)
  }
  return found
}

/** True for the header of a table that `export` wrote. `$Path` counts as its marker only in the first column. */
export function isExport({ cells }: TableLine): boolean {
  return cells.includes(PATH_HEADING) || plainName(cells[0] ?? '') === PATH_HEADING
}

function unskipped(
  all: readonly TableLine[],
  { skipLines = [], note }: LayoutOptions,
): readonly TableLine[] {
  let lines = all
  for (const range of skipLines) {
    const [, first, last = first] = /^(\d+|last)(?:-(\d+|last))?$/.exec(range) ?? []
    const numberOf = (end: string | undefined) =>
      Number(end === 'last' ? (all.at(-1)?.line ?? 0) : end)
    const from = numberOf(first)
    const to = numberOf(last)
    if (first === undefined || (from > to && last !== 'last')) {
      const why = "give line numbers and ranges, such as '1-5,7,last'"
      throw skerryError('OPTION_INVALID', '--skip-lines', range, why)
    }
    const isSkipped = ({ line }: TableLine) => line >= from && line <= to
    const [skipped, ...more] = lines.filter(isSkipped)
    if (skipped === undefined) continue
    const which = more.length === 0 ? 'is' : `and ${more.length} more are`
    note(`line ${skipped.line} ${which} left out: '${describeLine(skipped)}'`)
    lines = lines.filter((line) => !isSkipped(line))
  }
  return lines
}

function isUnits({ cells }: TableLine, header: TableLine): boolean {
  return filled(header.cells).length > 1 && filled(cells).every((cell) => UNIT.test(cell.trim()))
}

function isTotal({ cells }: TableLine): boolean {
  const [label, ...others] = filled(cells)
  return label !== undefined && TOTAL.test(label.trim()) && others.every(isNumeric)
}
