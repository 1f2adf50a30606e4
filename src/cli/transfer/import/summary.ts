import type { Column } from './columns.ts'
import type { TableLine } from './row.ts'
import { escapeLine } from '../../output.ts'

const TYPE_NAMES = {
  text: 'text',
  optional: 'text',
  number: 'number',
  boolean: 'truth value',
  json: 'JSON',
}

/** Summarises how a table was read: notes on surprising cells, then the columns with their types. */
export function summaryOf(records: readonly TableLine[], columns: readonly Column[]): string[] {
  const remarks = new Map<string, { first: number; more: number }>()
  const remark = (text: string, line: number): void => {
    const known = remarks.get(text)
    if (known === undefined) remarks.set(text, { first: line, more: 0 })
    else known.more++
  }
  for (const { line, sheetCells, isHidden } of records) {
    if (isHidden) remark('a hidden row is imported too', line)
    for (const { name, at, type } of columns) {
      const cell = sheetCells?.[at]
      if (cell?.isMerged)
        remark(`a merged cell gives its value to '${name}' in each of its rows`, line)
      if (cell?.remark && type !== 'number') remark(`in '${name}', ${cell.remark}`, line)
    }
  }
  const notes = Array.from(remarks, ([text, { first, more }]) => {
    return `line ${first}${more > 0 ? ` and ${more} more` : ''}: ${text}`
  })
  const typed = columns.map(({ name, type }) => `${name} (${TYPE_NAMES[type]})`)
  return [...notes, `columns: ${typed.join(', ')}`].map(escapeLine)
}

/** True if a column of text holds only numbers. A leading zero marks a code, such as a postcode. */
export function looksNumeric(records: readonly TableLine[], { at, type }: Column): boolean {
  const filled = records.filter(({ cells }) => cells[at]?.trim())
  const isNumber = ({ cells, sheetCells }: TableLine): boolean => {
    const text = cells[at]!.trim()
    const isTyped = /^[+-]?\d+([.,\s'’]\d{3})*([.,]\d+)?(e[+-]?\d+)?$/i.test(text)
    return !/^0\d/.test(text) && (isTyped || sheetCells?.[at]?.number !== undefined)
  }
  return type === 'text' && filled.length > 0 && filled.every(isNumber)
}

/** True if a column of text holds only `true` and `false`. */
export function looksBoolean(records: readonly TableLine[], { at, type }: Column): boolean {
  const isTruth = ({ cells }: TableLine) => /^\s*(true|false)?\s*$/i.test(cells[at] ?? '')
  return type === 'text' && records.every(isTruth) && records.some(({ cells }) => cells[at]?.trim())
}
