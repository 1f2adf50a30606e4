/** Limit on the paths remembered as stored by a peer but not yet visible to its readers. */
const MAX_PATHS = 1000

/**
 * Tracks local changes that the peer has stored but hides from its readers. A peer hides changes that are future-dated
 * or may undo a delete. Hidden changes don't count towards a quorum.
 */
export class HiddenChanges {
  /** Maps each path that the peer hides from readers to the sequence number acknowledged with it. Oldest first. */
  readonly #paths = new Map<string, number>()
  /** The highest sequence number evicted from `#paths`. The peer is assumed to hide every change up to it. */
  #hiddenUpTo = 0

  /** Records paths that the peer has stored but hides from readers. `upTo` is its acknowledged sequence number. */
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

  /** True if the peer may have stored one of `changes` without showing it to readers yet. */
  hides(changes: ReadonlyMap<string, number>): boolean {
    for (const seq of changes.values()) if (seq <= this.#hiddenUpTo) return true
    for (const [path, upTo] of this.#paths) {
      const seq = changes.get(path)
      if (seq !== undefined && seq <= upTo) return true
    }
    return false
  }
}
