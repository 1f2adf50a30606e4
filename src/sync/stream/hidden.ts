/** Limit on the tracked paths that the peer has stored but hides. */
const MAX_PATHS = 1000

/**
 * Tracks local changes that the peer has stored but hides, since they are future-dated or may undo a delete. They don't
 * count towards a quorum.
 */
export class HiddenChanges {
  /** The acknowledged position at which the peer reported each path as hidden, most recent last. */
  readonly #paths = new Map<string, number>()
  /** All changes up to this sequence number count as hidden at the peer, since `#paths` overflowed and forgot some. */
  #hiddenUpTo = 0

  /** Records the paths reported as hidden in an acknowledgement up to `upTo`. */
  note(paths: readonly string[], upTo: number): void {
    for (const path of paths) {
      this.#paths.delete(path)
      this.#paths.set(path, upTo)
      if (this.#paths.size <= MAX_PATHS) continue
      const [oldest, position] = this.#paths.entries().next().value!
      this.#paths.delete(oldest)
      this.#hiddenUpTo = Math.max(this.#hiddenUpTo, position)
    }
  }

  /** True if any of the changes may be hidden at the peer. */
  hides(changes: ReadonlyMap<string, number>): boolean {
    for (const seq of changes.values()) if (seq <= this.#hiddenUpTo) return true
    for (const [path, upTo] of this.#paths) {
      const seq = changes.get(path)
      if (seq !== undefined && seq <= upTo) return true
    }
    return false
  }
}
