import { skerryError } from '../../../core/errors.ts'
import { excerpt } from '../../../core/errors/excerpt.ts'
import { escapeLine } from '../../output.ts'
import { filled, isNumeric, type TableLine } from './row.ts'

const SHOWN_LINES = 8

/** Matches a date or amount with letters in it, such as `1 Mar 2026` or `EUR 12.50`. */
const DATE_OR_AMOUNT = /^(\p{L}{2,3})?[^\p{L}\d]*\d+\D+\d/u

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
  // With a word above it, the line may be a record under a header that lacks a heading.
  const isClearAbove = (at: number, column: number) =>
    afterGap.has(lines[at]!) || lines.slice(0, at).every(({ cells }) => !cells[column]?.trim())
  const sure = lines.findLastIndex(
    (line, at) =>
      isWiderThanAbove(lines, at) &&
      !hasValue(line) &&
      (namesId(line) || findValueColumns(lines, at).some((column) => isClearAbove(at, column))),
  )
  const index = Math.max(sure, countTitles(lines, namesId))
  const header = lines[index]!
  const refusal = (line: TableLine, why: string) => headerFault(file, line.line, why, lines)

  const rival = lines.find((line, at) => {
    const isNarrow = width(line) < (at === 1 ? Math.min(2, width(header)) : 2)
    if (at <= index || isNarrow || hasValue(line)) return false
    if (namesId(header) && !hasValue(header) && !namesId(line)) return false
    const next = lines[at + 1]
    const opensBlock = afterGap.has(line) && next !== undefined && !afterGap.has(next)
    return opensBlock || findValueColumns(lines, at).length > 0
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
    .map((each) => `  ${each.line}: ${describeLine(each)}`)
  return skerryError('FILE_INVALID', file, line, why, shown.join('\n'))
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
  return isNumeric(cell) || DATE_OR_AMOUNT.test(cell)
}
