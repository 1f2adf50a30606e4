import { skerryError } from '../../core/errors.ts'
import { intersect } from '../../core/path.ts'

/**
 * Refuses a write that overlaps a pull-only key.
 * @param readOnly keys that only come from a leader
 * @throws SKERRY_READ_ONLY
 */
export function assertLedHere(readOnly: readonly string[], pattern: string): void {
  const key = readOnly.find((each) => intersect(each, pattern) !== undefined)
  if (key !== undefined) throw skerryError('READ_ONLY', pattern, key)
}
