import type { KeyRange } from './range.ts'

/** The most paths held in memory while skipping to a deep page. */
const MAX_HELD = 50_000

/** Selects the first `limit` paths in order, holding at most twice as many. */
export class FirstKeys {
  readonly #range: KeyRange
  #paths: string[] = []
  /** The cutoff: greater paths can't be in the result. */
  #last: string | undefined

  constructor(range: KeyRange) {
    this.#range = range
  }

  add(path: string): void {
    const { after = '', limit = Infinity, accepts } = this.#range
    if (accepts?.(path) === false || path <= after) return
    if (this.#last !== undefined && path > this.#last) return
    this.#paths.push(path)
    if (this.#paths.length >= 2 * limit) this.take()
  }

  /** The selection so far, sorted. */
  take(): string[] {
    const { limit = Infinity } = this.#range
    this.#paths.sort()
    if (this.#paths.length >= limit) {
      this.#paths.length = limit
      this.#last = this.#paths.at(-1)
    }
    return this.#paths
  }
}

export interface KeyPageRange extends Required<Omit<KeyRange, 'after'>> {
  /** The number of paths before the page. */
  readonly skip: number
  /** The most paths in memory at once. Default 50,000. */
  readonly maxHeld?: number
}

/** Returns a page of paths and their total. A deep page takes several scans, to bound memory. */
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
