import type { SheetCell, TableLine } from '../row.ts'
import type { Archive, Element } from './archive.ts'
import { numberCell } from './formats.ts'

/** The data shared by all sheets of a workbook. */
export interface Workbook {
  readonly archive: Archive
  readonly texts: readonly string[]
  /** The code of each style's number format. */
  readonly formats: readonly string[]
  readonly isFrom1904: boolean
  /** True if the writer leaves it to the reader to calculate formulas. */
  readonly asksToCalculate: boolean
}

type Rows = Map<number, (SheetCell | undefined)[]>

const UNCALCULATED: SheetCell = { text: '=', isUncalculated: true }

/** Reads the rows of a sheet that show something. */
export async function linesOf(part: string, workbook: Workbook): Promise<TableLine[]> {
  const rows: Rows = new Map()
  const hidden = new Set<number>()
  const merges: string[] = []
  const formulas: [line: number, column: number][] = []
  let [line, column, stored, isFormula, hasResults] = [1, 0, '', false, false]
  await workbook.archive.visit(part, (element) => {
    const { name, attributes, parent } = element
    if (name === 'v') stored = unescaped(element.text)
    else if (name === 't') stored += runText(element)
    else if (name === 'f') isFormula = true
    else if (name === 'mergeCell') merges.push(attributes['ref'] ?? '')
    else if (name === 'c') {
      // Without an address, a row or cell follows the one before it.
      line = Number(parent?.attributes['r'] ?? line)
      if (attributes['r'] !== undefined) [line, column] = positionOf(attributes['r'])
      const lacksResult = isFormula && stored === '' && attributes['t'] !== 'str'
      const cell = lacksResult ? UNCALCULATED : cellOf(stored, element, workbook)
      if (cell !== undefined) {
        rows.getOrInsert(line, [])[column] = cell
        if (isFormula) formulas.push([line, column])
      }
      hasResults ||= isFormula && stored !== '0'
      stored = ''
      isFormula = false
      column++
    } else if (name === 'row') {
      line = Number(attributes['r'] ?? line)
      if (isTrue(attributes['hidden'])) hidden.add(line)
      line++
      column = 0
    }
  })
  // XlsxWriter stores 0 as the result of each formula.
  if (workbook.asksToCalculate && !hasResults) {
    for (const [row, at] of formulas) rows.get(row)![at] = UNCALCULATED
  }
  for (const range of merges) fillDown(rows, range)
  return Array.from(rows, ([row, sheetCells]) => {
    const cells = Array.from(sheetCells, (cell) => cell?.text ?? '')
    return { line: row, cells, sheetCells, isHidden: hidden.has(row) }
  }).filter(({ sheetCells }) => sheetCells.some((cell) => cell?.number ?? cell?.text.trim()))
}

function cellOf(
  stored: string,
  { attributes }: Element,
  workbook: Workbook,
): SheetCell | undefined {
  const { t: type = 'n', s: style = 0 } = attributes
  if (stored === '') return undefined
  if (type === 'n') {
    return numberCell(stored, workbook.formats[Number(style)] ?? '', workbook.isFrom1904)
  }
  if (type === 'b') return { text: String(isTrue(stored)) }
  if (type === 'd') return { text: stored.replace(/(T00:00:00)?(\.0+)?Z?$/, '') }
  if (type === 'e') return { text: stored, remark: `the error ${stored} is taken as text` }
  const text = type === 's' ? workbook.texts[Number(stored)] : stored
  if (text === undefined) throw new Error('the text of a cell is missing')
  return text === '' ? undefined : { text }
}

/** Gives the value of merged cells to each of their rows. Only the first column gets it, so a title stays one cell. */
function fillDown(rows: Rows, range: string): void {
  const [first = '', last = first] = range.split(':')
  const [[top, left], [bottom, right]] = [positionOf(first), positionOf(last)]
  const cell = rows.get(top)?.[left]
  const merged = cell && { ...cell, isMerged: true }
  for (let line = top; line <= bottom; line++) {
    const row = rows.get(line)
    if (row === undefined) continue
    // Covered cells may still hold a value, which the sheet does not show.
    row.fill(undefined, left, right + 1)
    row[left] = merged
  }
}

/** Reads an address: `B3` is line 3 and column 1. */
function positionOf(address: string): [line: number, column: number] {
  const [, letters, digits] = /^([A-Z]{1,3})(\d{1,7})$/i.exec(address) ?? []
  if (letters === undefined) throw new Error(`'${address}' is no cell`)
  let column = 0
  for (const letter of letters) column = column * 26 + parseInt(letter, 36) - 9
  return [Number(digits), column - 1]
}

/** Returns what a `t` element adds to a text. A phonetic guide adds nothing. */
export function runText({ text, parent }: Element): string {
  return parent?.name === 'rPh' ? '' : unescaped(text)
}

function unescaped(text: string): string {
  return text.replace(/_x([\dA-Fa-f]{4})_/g, (_, hex: string) =>
    String.fromCharCode(parseInt(hex, 16)),
  )
}

export function isTrue(text: string | undefined): boolean {
  return text === '1' || text === 'true'
}
