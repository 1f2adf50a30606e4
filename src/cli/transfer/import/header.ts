import { skerryError } from '../../../core/errors.ts'
import { excerpt } from '../../../core/errors/excerpt.ts'
import { escapeLine } from '../../output.ts'
import { filled, isNumeric, isSameRow, type TableLine } from './row.ts'

const SHOWN_LINES = 8

/** Matches a date, amount or account number with letters in it, such as `1 Mar 2026`, `EUR 12.50` or an IBAN. */
const VALUE_WITH_LETTERS = /^(\p{L}{2,3})?[^\p{L}\d]*(\d+\D+\d|\d{8})/u

export interface HeaderOptions {
  readonly id?: string | undefined
  /** The lines that have an empty line above them. */
  readonly afterGap: ReadonlySet<TableLine>
}

/**
 * Finds the header, which is the first line unless only narrower lines are above it, such as a title.
 * @param lines the first lines of the file
 * @throws SKERRY_FILE_INVALID if there is none, or if another line could be the header too
 */
export function findHeader(
  lines: readonly TableLine[],
  file: string,
  { id = 'id', afterGap }: HeaderOptions,
): TableLine {
  const namesId = ({ cells }: TableLine) =>
    cells.some((cell) => cell.trim().toLowerCase() === id.toLowerCase())
  const opensTable = (at: number, column: number) =>
    afterGap.has(lines[at]!) || opensColumn(lines, at, column)
  const sure = lines.findLastIndex(
    (line, at) =>
      isWiderThanAbove(lines, at) &&
      !hasValue(line) &&
      (namesId(line) || findValueColumns(lines, at).some((column) => opensTable(at, column))),
  )
  const index = Math.max(sure, countTitles(lines, namesId))
  const header = lines[index]!
  const refusal = (line: TableLine, why: string) => headerFault(file, line.line, why, lines)

  const rival = lines.find((line, at) => {
    const isNarrow = width(line) < (at === 1 ? Math.min(2, width(header)) : 2)
    if (at <= index || isNarrow || hasValue(line) || isSameRow(line, header)) return false
    if (namesId(header) && !hasValue(header) && !namesId(line)) return false
    const next = lines[at + 1]
    const opensBlock = afterGap.has(line) && next !== undefined && !afterGap.has(next)
    return opensBlock || findValueColumns(lines, at).length > 0 || resemblesHeader(lines, at)
  })
  if (rival !== undefined) {
    const flags = `--header-line ${header.line} or --header-line ${rival.line}`
    throw refusal(rival, `the header may be this line or line ${header.line}; pass ${flags}`)
  }
  if (hasValue(header) && !namesId(header)) {
    const value = excerpt(header.cells.find(isValue)!)
    const flags = `name the columns by --headings, or the header's line by --header-line`
    throw refusal(
      header,
      `the table seems to have no header, since '${value}' looks like a value; ${flags}`,
    )
  }
  const top = lines[0]!
  const isWord = top.sheetCells === undefined && /^\S+$/.test(top.cells.join(' '))
  if (index > sure && index > 0 && isWord && !afterGap.has(lines[1]!)) {
    const why = `for a title say --skip-lines ${top.line}; for the header of the only column, a --delimiter that no line has`
    throw refusal(top, why)
  }
  return header
}

/** Makes the error for a doubtful header, which shows the first lines of the file. */
export function headerFault(
  file: string,
  line: number,
  why: string,
  lines: readonly TableLine[],
): Error {
  const shown = lines
    .filter((each, at) => at < SHOWN_LINES || each.line === line)
    .map((each) => `line ${each.line} '${describeLine(each)}'`)
  return skerryError('FILE_INVALID', file, line, why, shown.join(', '))
}

export function describeLine({ cells }: TableLine): string {
  return escapeLine(excerpt(filled(cells).join(' | ')))
}

/** Counts the lines of one cell above a wider table. They are too narrow to be its header. */
function countTitles(lines: readonly TableLine[], namesId: (line: TableLine) => boolean): number {
  const widths = lines.map(width).sort((a, b) => a - b)
  if (widths[widths.length >> 1]! < 2) return 0
  return lines.findIndex((line) => width(line) > 1 || namesId(line))
}

/** Finds the columns in which numbers or dates begin under this line, as they do under a header. */
function findValueColumns(lines: readonly TableLine[], at: number): number[] {
  return lines[at]!.cells.flatMap((heading, column) => {
    const cells = lines.map((line) => line.cells[column] ?? '')
    const below = filled(cells.slice(at + 1))
    const values = below.filter(isValue).length
    const isFirst = !cells.slice(0, at).some(isValue) && isValue(cells[at + 1] ?? '')
    return heading.trim() !== '' && isFirst && 2 * values >= below.length ? column : []
  })
}

/**
 * True if a column is empty above this line, and mostly filled below it. Otherwise the line may be a record that has a
 * field too many, or whose heading is missing.
 */
function opensColumn(lines: readonly TableLine[], at: number, column: number): boolean {
  const cells = lines.map((line) => line.cells[column] ?? '')
  const below = cells.slice(at + 1)
  return filled(cells.slice(0, at)).length === 0 && 2 * filled(below).length >= below.length
}

/** True if a line has different words above several values. A record's marks for missing values are alike. */
function resemblesHeader(lines: readonly TableLine[], at: number): boolean {
  const below = lines[at + 1]?.cells ?? []
  const words = filled(lines[at]!.cells.filter((_, column) => isValue(below[column] ?? '')))
  return new Set(words).size > 1
}

function isWiderThanAbove(lines: readonly TableLine[], at: number): boolean {
  const own = width(lines[at]!)
  return lines.slice(0, at).every((line) => width(line) < own)
}

function width({ cells }: TableLine): number {
  return filled(cells).length
}

function hasValue({ cells }: TableLine): boolean {
  return cells.some(isValue)
}

function isValue(cell: string): boolean {
  return isNumeric(cell) || VALUE_WITH_LETTERS.test(cell)
}
