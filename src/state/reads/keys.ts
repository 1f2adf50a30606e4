import type { KeyRange } from './range.ts'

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
