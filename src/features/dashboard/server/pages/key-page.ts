import type { KeyRange } from '../../../../state/reads/keys.ts'

/** The most paths held in memory at once while a listing skips ahead to the requested page. */
const MAX_HELD = 50_000

export interface KeyPageRange extends Required<Omit<KeyRange, 'after'>> {
  /** The number of paths before the page. */
  readonly skip: number
  /** The most paths in memory at once. Default 50,000. */
  readonly maxHeld?: number
}

/** Returns a page of paths and the total path count. A large offset is skipped in several scans to save memory. */
export async function keyPage(
  keysOf: (range: KeyRange) => Promise<string[]>,
  { skip, limit, accepts, maxHeld = MAX_HELD }: KeyPageRange,
): Promise<{ keys: string[]; total: number }> {
  let [after, left] = ['', skip]
  for (;;) {
    let total = 0
    const counted = (path: string): boolean => accepts(path) && ++total > 0
    const isLast = left <= maxHeld
    const keys = await keysOf({ after, limit: isLast ? left + limit : maxHeld, accepts: counted })
    if (isLast || keys.length < maxHeld) return { keys: keys.slice(left), total }
    left -= maxHeld
    after = keys.at(-1)!
  }
}
