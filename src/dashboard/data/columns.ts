import { fieldsOf } from '../json.ts'
import type { Line } from './listing.ts'
import { textEditOf } from './text-edit.ts'
import { isChecksumField } from '../../core/migration.ts'

/** A table column for a JSON field that most listed entries have. */
export interface Column {
  readonly name: string
  readonly isNumber: boolean
  /** The length of the longest fractional part in the column, including the decimal point. */
  readonly fractionLength: number
  readonly cells: ReadonlyMap<string, string>
}

/** The fraction of the listed entries that must have a JSON field for that field to get a table column. */
const MOST = 0.8

/** Limit on the length of a cell; longer values are left out. */
const MAX_CELL_CHARACTERS = 48

/**
 * Picks JSON fields as table columns. A field qualifies if most entries have it and its values differ.
 * @param most the number of columns that fit
 * @param wanted fields that always get a column, because the list is sorted or filtered by them
 */
export function columnsOf(
  lines: readonly Line[],
  most: number,
  wanted: readonly string[],
): Column[] {
  const objects = lines.flatMap((line) => {
    const fields = fieldsIn(line)
    return fields === undefined ? [] : [[line.path, fields] as const]
  })
  if (lines.length < 2 || objects.length < lines.length * MOST) return []
  const names = new Set(objects.flatMap(([, fields]) => [...fields.keys()]))
  const found: Column[] = []
  for (const name of names) {
    const isWanted = wanted.includes(name)
    if (found.length >= most && !isWanted) continue
    const column = columnOf(name, objects)
    const { cells } = column
    if (isWanted || (cells.size >= lines.length * MOST && new Set(cells.values()).size > 1))
      found.push(column)
  }
  return found
}

/** Parses the JSON fields of an entry; undefined if it is not an object, was truncated, or is a text edit. */
function fieldsIn({ text = '', characters }: Line): ReadonlyMap<string, string> | undefined {
  if (textEditOf(text) !== undefined) return undefined
  return text.startsWith('{') && text.length === characters ? fieldsOf(text) : undefined
}

function columnOf(
  name: string,
  objects: readonly (readonly [path: string, members: ReadonlyMap<string, string>])[],
): Column {
  const cells = new Map<string, string>()
  let isNumber = true
  for (const [path, fields] of objects) {
    const text = fields.get(name)
    if (text === undefined || /^[[{n]/.test(text) || text.length > MAX_CELL_CHARACTERS) continue
    if (isChecksumField(name, text)) continue
    if (!/^[-\d]/.test(text)) isNumber = false
    cells.set(path, text.startsWith('"') ? (JSON.parse(text) as string) : text)
  }
  const fractionLength = isNumber ? Math.max(0, ...Array.from(cells.values(), fractionLengthOf)) : 0
  return { name, isNumber, fractionLength, cells }
}

/** Returns invisible padding that aligns the decimal points of a column. */
export function paddingOf({ fractionLength }: Column, cell: string): string {
  return '.'.padEnd(fractionLength, '0').slice(fractionLengthOf(cell), fractionLength)
}

function fractionLengthOf(number: string): number {
  return /\.\d+$/.exec(number)?.[0].length ?? 0
}
