import { skerryError } from '../../../core/errors.ts'
import { csvLines, type Dialect } from './csv.ts'
import { unguarded } from '../../../core/csv/csv-cell.ts'
import { PATH_HEADING } from '../../../core/csv/headings.ts'
import { isExport } from './layout.ts'
import { assertNoPrintout } from './printouts.ts'
import { lineFault, type Row, type TableLine } from './row.ts'
import { decodeFile } from './source.ts'
import { type TableOptions, tableRows } from './table.ts'

export interface ReadOptions extends Omit<TableOptions, 'favoursPoint'>, Dialect {
  readonly encoding?: string | undefined
  /** The fields of a JSON object that hold records by their ids; `none` if no field does. */
  readonly collections?: readonly string[] | undefined
  /** The sheet of a workbook; by default the only visible one that is not empty. */
  readonly sheet?: string | undefined
}

/** The flags that mean something only for one kind of file. */
const FLAGS = [
  ['columns', '--columns', 'a table'],
  ['number', '--number', 'a table'],
  ['boolean', '--boolean', 'a table'],
  ['decimal', '--decimal', 'a table'],
  ['allRows', '--all-rows', 'a table'],
  ['headerLine', '--header-line', 'a table'],
  ['headings', '--headings', 'a table'],
  ['skipLines', '--skip-lines', 'a table'],
  ['delimiter', '--delimiter', 'CSV'],
  ['quote', '--quote', 'CSV'],
  ['trim', '--trim', 'CSV'],
  ['collections', '--collections', 'JSON'],
  ['sheet', '--sheet', 'a workbook'],
  ['encoding', '--encoding', 'a text file'],
] as const

/**
 * Reads a table into rows, or returns the text of a JSON file.
 * @throws SKERRY_FILE_INVALID, SKERRY_OPTION_INVALID
 */
export async function contentsOf(
  bytes: Buffer,
  file: string,
  reading: ReadOptions,
): Promise<readonly Row[] | string> {
  if (isWorkbook(bytes, file)) {
    assertFlagsFit(reading, 'a table', 'a workbook')
    const { sheetLines } = await import('./workbook/workbook.ts')
    const lines = await sheetLines(bytes, file, reading.sheet)
    return tableRows(isExport(lines[0]!) ? withoutGuards(lines, reading) : lines, file, reading)
  }
  const text = decodeFile(bytes, file, reading.encoding)
  if (text.trim() === '') throw lineFault(file, 1, 'the file is empty')
  if (isJson(text, file)) {
    assertFlagsFit(reading, 'a text file', 'JSON')
    return text
  }
  assertFlagsFit(reading, 'a text file', 'a table', 'CSV')
  if (reading.delimiter === undefined) assertNoPrintout(text, file)
  const { quote = text.startsWith(PATH_HEADING) ? 'double' : undefined } = reading
  const { lines, delimiter } = csvLines(text, file, { ...reading, quote })
  // Programs that write decimal commas put semicolons between fields.
  const favoursPoint = delimiter === ',' || (delimiter === '\t' && lines.some(isExport))
  return tableRows(withoutGuards(lines, reading), file, { ...reading, favoursPoint })
}

function assertFlagsFit(reading: ReadOptions, ...kinds: (typeof FLAGS)[number][2][]): void {
  for (const [name, flag, kind] of FLAGS) {
    if (reading[name] === undefined || kinds.includes(kind)) continue
    throw skerryError('OPTION_INVALID', flag, reading[name], `it applies only to ${kind}`)
  }
}

/** Removes the apostrophes that keep a spreadsheet from running texts as formulas. */
function withoutGuards(lines: readonly TableLine[], { note }: ReadOptions): readonly TableLine[] {
  const first = lines.find(({ cells }) => cells.some((cell) => unguarded(cell) !== cell))
  if (first === undefined) return lines
  note(
    `an apostrophe before =, +, - or @ only marks a text and is removed, first in line ${first.line}`,
  )
  return lines.map((line) => ({ ...line, cells: line.cells.map(unguarded) }))
}

function isJson(text: string, file: string): boolean {
  // Entries may be under any name, as after `skerry export - > all.csv`.
  if (/^(\[\s*)?\{"[^"]*":/.test(text)) return true
  if (/\.(csv|tsv)(\.gz)?$/i.test(file)) return false
  return /\.(json|ndjson|jsonl)(\.gz)?$/i.test(file) || /^\s*[[{]/.test(text)
}

/**
 * True if the bytes look like an .xlsx file.
 * @throws SKERRY_FILE_INVALID for .xls or password-protected files
 */
function isWorkbook(bytes: Buffer, file: string): boolean {
  if (bytes.subarray(0, 4).equals(Buffer.from('d0cf11e0', 'hex'))) {
    throw lineFault(
      file,
      1,
      'it is an old workbook (.xls) or has a password; save it as .xlsx or CSV',
    )
  }
  return bytes.subarray(0, 4).toString('latin1') === 'PK\x03\x04'
}
