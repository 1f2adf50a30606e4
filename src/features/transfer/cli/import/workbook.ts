import type { Sheet } from 'read-excel-file/node'
import { messageOf, skerryError } from '../../../../core/errors.ts'
import { type TableLine, lineFault } from './row.ts'

/**
 * Reads a sheet of an Excel workbook, with each cell as text.
 * @param name the sheet; by default the only one that is not empty
 * @throws SKERRY_FILE_INVALID if the file is no workbook, SKERRY_OPTION_INVALID if the sheet is
 * ambiguous
 */
export async function sheetLines(
  bytes: Buffer,
  file: string,
  name: string | undefined,
): Promise<TableLine[]> {
  const sheets = (await read(bytes, file)).map(({ sheet, data }) => {
    const lines = data.map((row, at) => ({ line: at + 1, cells: row.map(textOf) }))
    return { sheet, lines: lines.filter(({ cells }) => cells.some((cell) => cell !== '')) }
  })
  const chosen = sheets.filter(({ sheet, lines }) => (name ?? sheet) === sheet && lines.length > 0)
  if (chosen.length === 1) return chosen[0]!.lines
  if (chosen.length === 0 && name === undefined) throw lineFault(file, 1, 'the file is empty')
  const names = sheets.map(({ sheet }) => sheet).join(', ')
  throw skerryError('OPTION_INVALID', '--sheet', name, `name one that holds a table, of ${names}`)
}

async function read(bytes: Buffer, file: string): Promise<Sheet[]> {
  try {
    const { default: readWorkbook } = await import('read-excel-file/node')
    // Numbers are read as text, so that they keep their digits.
    return await readWorkbook(bytes, { parseNumber: (text: string) => text, trim: false })
  } catch (error) {
    const why = `it can't be read as a workbook of Excel (${messageOf(error)}); save it as CSV`
    throw lineFault(file, 1, why)
  }
}

/** Converts a cell to text. Dates become `2026-12-24` or `2026-12-24T18:30:00`, without a time zone. */
function textOf(cell: Sheet['data'][number][number]): string {
  if (!(cell instanceof Date)) return cell === null ? '' : String(cell)
  return cell.toISOString().replace(/T00:00:00\.000Z$|\.000Z$|Z$/, '')
}
