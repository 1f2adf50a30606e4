import { skerryError } from '../../../../core/errors.ts'
import { type Decoded, decodedFile } from './encoding.ts'
import { csvLines } from './csv.ts'
import { lineFault, type Row } from './row.ts'
import { type TableOptions, tableRows } from './table.ts'

export interface ReadOptions extends Omit<TableOptions, 'leftOut'> {
  readonly encoding?: string | undefined
  /** The sheet of a workbook; by default the only one that is not empty. */
  readonly sheet?: string | undefined
  /** Called with a notice of each guess and skipped line. */
  readonly note: (text: string) => void
}

const TABLE_FLAGS = { columns: '--columns', number: '--number', allRows: '--all-rows' } as const

/**
 * Reads a table into rows, or returns the text of a JSON file.
 * @throws SKERRY_FILE_INVALID, SKERRY_OPTION_INVALID
 */
export async function contentsOf(
  bytes: Buffer,
  file: string,
  reading: ReadOptions,
): Promise<readonly Row[] | string> {
  const options = {
    ...reading,
    leftOut: (line: number, text: string) =>
      reading.note(`line ${line} is no record and left out, unless you say --all-rows: '${text}'`),
  }
  if (isWorkbook(bytes, file)) {
    const { sheetLines } = await import('./workbook.ts')
    const lines = await sheetLines(bytes, file, reading.sheet)
    return tableRows(lines, file, { ...options, decimal: '.' })
  }
  const { text, page } = textIn(bytes, file, reading.encoding)
  if (page !== undefined) {
    reading.note(`the file is no UTF-8 and was read as ${page}; --encoding names another page`)
  }
  if (text.trim() === '') throw lineFault(file, 1, 'the file is empty')
  if (!isJson(text, file)) {
    const { lines, delimiter } = csvLines(text, file)
    // A comma between fields can't also be the decimal separator.
    const decimal = reading.decimal ?? (delimiter === ',' ? '.' : undefined)
    return tableRows(lines, file, { ...options, decimal })
  }
  for (const [name, flag] of Object.entries(TABLE_FLAGS)) {
    const value = reading[name as keyof typeof TABLE_FLAGS]
    if (value !== undefined)
      throw skerryError('OPTION_INVALID', flag, value, 'it goes with a table')
  }
  return text
}

function isJson(text: string, file: string): boolean {
  if (/\.(csv|tsv)(\.gz)?$/i.test(file)) return false
  return /\.(json|ndjson|jsonl)(\.gz)?$/i.test(file) || /^\s*[[{]/.test(text)
}

function textIn(bytes: Buffer, file: string, encoding: string | undefined): Decoded {
  let decoded: Decoded
  try {
    decoded = decodedFile(bytes, encoding)
  } catch (error) {
    throw lineFault(file, 1, (error as Error).message)
  }
  if (!decoded.text.includes('\0')) return decoded
  throw lineFault(file, 1, 'it is no text; save it as CSV, JSON or .xlsx')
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
