import { bucketOf } from '../../../core/hash-tree.ts'
import { covers, intersect, isGlob } from '../../../core/path.ts'

/** The parts of the saved entries that a partial table has read. A path with a version in memory needs no record. */
export class Loaded {
  /** The paths that were read and had no version, or whose version was forgotten since. */
  readonly absent = new Set<string>()
  /** The buckets of the hash trees, with the entries of all globs. */
  readonly buckets = new Set<number>()
  readonly globs: string[] = []
  /** Set once all entries outside these globs are read. */
  outside: readonly string[] | undefined

  has(pattern: string): boolean {
    if (this.absent.has(pattern) || this.globs.some((glob) => covers(glob, pattern))) return true
    if (this.outside && !overlapsAny(pattern, this.outside)) return true
    return this.buckets.size > 0 && !isGlob(pattern) && this.buckets.has(bucketOf(pattern))
  }
}

export function overlapsAny(pattern: string, globs: readonly string[]): boolean {
  return globs.some((glob) =>
    isGlob(pattern) ? intersect(glob, pattern) !== undefined : covers(glob, pattern),
  )
}
