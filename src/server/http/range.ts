import { combineRanges, parse, type Range } from 'range-parser'

/** The code of `range-parser` for a well-formed header with a range behind the end of the file. */
const UNSATISFIABLE = 2

/**
 * Returns the part of a file that a `Range` header asks for. Undefined means the whole file, which HTTP allows as the
 * answer to malformed ranges, and to several.
 */
export function selectRange(header: string, size: number): Range | 'unsatisfiable' | undefined {
  if (!header.startsWith('bytes=')) return undefined
  const { code, ranges } = parse(size, header)
  if (code === UNSATISFIABLE && ranges.length === 0) return 'unsatisfiable'
  const combined = combineRanges(ranges)
  return combined.length === 1 ? combined[0] : undefined
}
