/** Limit on the hidden paths tracked. */
const MAX_PATHS = 1000

/** Tracks local changes that the peer has stored but deferred or withheld. */
export class HiddenChanges {
  /** The acknowledged position at which each path was hidden, most recent last. */
  readonly #paths = new Map<string, number>()
  /** Changes up to this number count as hidden, since their paths may have been evicted. */
  #floor = 0

  /** Records the paths reported as hidden in an acknowledgement up to `upTo`. */
  note(paths: readonly string[], upTo: number): void {
    for (const path of paths) {
      this.#paths.delete(path)
      this.#paths.set(path, upTo)
      if (this.#paths.size <= MAX_PATHS) continue
      const [oldest, position] = this.#paths.entries().next().value!
      this.#paths.delete(oldest)
      this.#floor = Math.max(this.#floor, position)
    }
  }

  /** True if any of the changes may be hidden at the peer. */
  hides(changes: ReadonlyMap<string, number>): boolean {
    for (const seq of changes.values()) if (seq <= this.#floor) return true
    for (const [path, upTo] of this.#paths) {
      const seq = changes.get(path)
      if (seq !== undefined && seq <= upTo) return true
    }
    return false
  }
}
