import type { Entry } from '../../core/entry.ts'

/** Default size in characters from which data is sent in parts. */
export const DEFAULT_PARTS_FROM = 128 * 1024

/** Number of parts in the smallest text that is sent in parts. */
const PARTS_IN_LEAST = 8

/** Size limit of a packed text sent in parts. */
export const MAX_TEXT_BYTES = 1024 * 1024 * 1024

/** The part size for a threshold of `from` characters. */
export function partBytes(from: number): number {
  return Math.ceil(from / PARTS_IN_LEAST)
}

/** The distinct data texts of at least `from` characters. */
export function largeTexts(entries: readonly Entry[], from: number): string[] {
  const texts = new Set<string>()
  for (const { data } of entries) if (data !== null && data.length >= from) texts.add(data)
  return [...texts]
}
