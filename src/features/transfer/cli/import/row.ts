import { skerryError } from '../../../../core/errors.ts'

export interface Row {
  /** The record's first line, counted from 1. */
  readonly line: number
  /** The record as JSON, with its numbers exactly as written. */
  readonly data: string
  /** The id that the file gives the record: its name in a JSON object, or the last segment of an exported path. */
  readonly key?: string
}

export interface TableLine {
  readonly line: number
  readonly cells: readonly string[]
}

/** Makes the error for an invalid line. */
export function lineFault(file: string, line: number, why: string): Error {
  return skerryError('FILE_INVALID', file, line, why)
}
