import { skerryError } from '../../core/errors.ts'
import { intersect } from '../../core/path.ts'

/**
 * Refuses a write to paths that only the leader may change.
 * @param readOnly the paths and globs that this node only receives from its leader
 * @throws SKERRY_READ_ONLY
 */
export function assertLedHere(readOnly: readonly string[], pattern: string): void {
  const key = readOnly.find((each) => intersect(each, pattern) !== undefined)
  if (key !== undefined) throw skerryError('READ_ONLY', pattern, key)
}
