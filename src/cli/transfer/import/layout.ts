import { skerryError } from '../../../core/errors.ts'
import { PATH_HEADING } from '../../../core/csv/headings.ts'
import { plainName } from './plain-name.ts'
import { type TableLine, lineFault } from './row.ts'

export interface LayoutOptions {
  readonly id?: string | undefined
  /** True imports every line below the header, even a line that looks like a row of units or totals. */
  readonly allRows?: boolean | undefined
  /** The lines to leave out: their numbers, or `last`. */
  readonly skipLines?: readonly string[] | undefined
  /** Called with each notice for the user. */
  readonly note: (text: string) => void
}

const SAMPLE_ROWS = 50

/** Matches the label of a totals row in common languages. Also matches the end of a Markdown code block. */
const TOTAL =
  /^(grand |sub)?-?totale?s?\b|^(gesamt|zwischen)?summe\b|^gesamt\b|^insgesamt\b|^sum\b|^somme\b|^suma\b|^totaal\b|^итого|^合計|^总计|^```$/i

/** Matches a unit such as `EUR`, `(kg)` or `[m²]`; some tables have a row of units under the header. */
const UNIT =
  /^(\(.+\)|\[.+\]|-|%|[€$£¥]|°[CF]|EUR|USD|GBP|CHF|JPY|kg|g|mg|t|lbs?|oz|km|m|cm|mm|m[²³23]|l|ml|h|min|s|ms|pcs|stk|kWh|W|V|A)\.?$/i

/**
 * Finds the header of a table, and the records under it.
 * @throws SKERRY_FILE_INVALID for a line that may or may not be a record
 */
export function layoutOf(
  all: readonly TableLine[],
  file: string,
  options: LayoutOptions,
): { header: TableLine | undefined; records: TableLine[] } {
  const lines = unskipped(all, options)
  const [header, ...records] = lines.slice(countTitles(lines, file, options))
  if (header !== undefined && records.length > 1 && !options.allRows && !isExport(header)) {
    const unsure = (line: number, kind: string, skip: string | number): Error =>
      lineFault(
        file,
        line,
        `it looks like a row of ${kind}; say --skip-lines ${skip} to leave it out, or --all-rows`,
      )
    const [first, last] = [records[0]!, records.at(-1)!]
    if (isUnits(first, header)) throw unsure(first.line, 'units', first.line)
    if (isTotal(last)) throw unsure(last.line, 'totals', last === all.at(-1) ? 'last' : last.line)
  }
  return { header, records }
}

/** True for the header of a table that `export` wrote. `$Path` counts as its marker only in the first column. */
export function isExport({ cells }: TableLine): boolean {
  return cells.includes(PATH_HEADING) || plainName(cells[0] ?? '') === PATH_HEADING
}

function unskipped(
  lines: readonly TableLine[],
  { skipLines = [], note }: LayoutOptions,
): TableLine[] {
  const skipped = new Set<TableLine>()
  for (const name of skipLines) {
    const found = name === 'last' ? lines.at(-1) : lines.find(({ line }) => `${line}` === name)
    if (found === undefined) {
      const why = "name lines at which a row begins, such as '2,last'"
      throw skerryError('OPTION_INVALID', '--skip-lines', name, why)
    }
    skipped.add(found)
    note(`line ${found.line} is left out: '${filled(found.cells).join(' ')}'`)
  }
  return lines.filter((line) => !skipped.has(line))
}

/** Counts and reports the lines of one cell above a wider table. They are too narrow to be its header. */
function countTitles(
  lines: readonly TableLine[],
  file: string,
  { id, note }: LayoutOptions,
): number {
  // A line with only the name of the id column is a header, not a title.
  const isTitle = ([cell = '', ...others]: readonly string[]): boolean =>
    others.length === 0 && cell !== id && !/^id$/i.test(cell.trim())
  const count =
    typicalWidth(lines) > 1 ? lines.findIndex(({ cells }) => !isTitle(filled(cells))) : 0
  if (count === 0) return 0
  const [top, header] = [lines[0]!, lines[count]!]
  if (filled(header.cells).some(isNumeric)) {
    const why = `no header with the names of the columns is above it; if it is one, say --skip-lines ${top.line}`
    throw lineFault(file, header.line, why)
  }
  const isWord = top.sheetCells === undefined && /^\S+$/.test(top.cells.join(' '))
  if (isWord && lines[1]!.line === top.line + 1) {
    const why = `for a title say --skip-lines ${top.line}; for the header of the only column, a --delimiter that no line has`
    throw lineFault(file, top.line, why)
  }
  for (const { line, cells } of lines.slice(0, count)) {
    note(`line ${line} is above the header and left out: '${filled(cells).join(' ')}'`)
  }
  return count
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
