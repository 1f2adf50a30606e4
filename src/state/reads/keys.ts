/** The options of a list of paths. */
export interface KeyRange {
  /** Only paths that sort after this one. */
  readonly after?: string
  /** The most paths to return, from the start of the order. Default: all. */
  readonly limit?: number
  /** Filters the paths. It is called once for each, in no particular order. Default: accepts all. */
  readonly accepts?: (path: string) => boolean
}

/** Selects the first `limit` paths in order, holding at most twice as many. */
export class FirstKeys {
  readonly #range: KeyRange
  #paths: string[] = []
  /** The greatest path of a full selection; greater paths are skipped. */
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

  /** Sorts the collected paths, cuts them to the limit, and returns them. */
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
