import { skerryError } from '../../../core/errors.ts'
import { lastSegment } from '../../../core/path.ts'
import type { ExportedVersion } from '../../../core/csv/headings.ts'

export interface Row extends ExportedVersion {
  /** The record's first line, counted from 1. */
  readonly line: number
  /** The record as JSON, with its numbers exactly as written. */
  readonly data: string
  /** The id that the file gives the record: its name in a JSON object, or the last segment of an exported path. */
  readonly key?: string
  /** For an exported entry: the glob of it and its siblings, such as `prices/*`. */
  readonly siblings?: string
  /** For a row of a table: the columns whose cell is empty. */
  readonly empty?: readonly string[] | undefined
}

export interface TableLine {
  readonly line: number
  readonly cells: readonly string[]
  /** The same cells with all that a workbook knows of them. Undefined in CSV. */
  readonly sheetCells?: readonly (SheetCell | undefined)[]
  readonly isHidden?: boolean
}

export interface SheetCell {
  readonly text: string
  /** The number behind the text, as JSON. */
  readonly number?: string
  /** A warning for the user who imports the cell as text. */
  readonly remark?: string
  readonly isMerged?: boolean
  /** True for a formula whose result is not in the file. */
  readonly isUncalculated?: boolean
}

/** Gives the fields of a row that say where an exported entry was. */
export function exportedFrom(path: string): { key: string; siblings: string } {
  return { key: lastSegment(path), siblings: `${path.slice(0, path.lastIndexOf('/') + 1)}*` }
}

/** Reads the time of an entry's last write from the fields of its JSON; undefined if they are not timestamps. */
export function lastWriteOf(entry: ReadonlyMap<string, string>): bigint | undefined {
  const [created, updated] = ['created', 'updated'].map(
    (name) => /^"?(\d{1,20})"?$/.exec(entry.get(name) ?? '')?.[1],
  )
  if (created === undefined || updated === undefined) return undefined
  return BigInt(BigInt(created) > BigInt(updated) ? created : updated)
}

/** Makes the error for an invalid line. Shorten what `why` quotes of the file, which may be huge. */
export function lineFault(file: string, line: number, why: string): Error {
  return skerryError('FILE_INVALID', file, line, why)
}

/** True for a cell with digits and no letters, such as an amount or a date. */
export function isNumeric(cell: string): boolean {
  return /\d/.test(cell) && !/\p{L}/u.test(cell)
}

export function isSameRow(a: TableLine, b: TableLine): boolean {
  return (
    a.cells.every((cell, at) => cell.trim() === (b.cells[at] ?? '').trim()) &&
    filled(a.cells).length === filled(b.cells).length
  )
}

export function filled(cells: readonly string[]): string[] {
  return cells.filter((cell) => cell.trim() !== '')
}
