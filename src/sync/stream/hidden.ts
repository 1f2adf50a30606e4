/** Limit on the paths remembered as stored by a peer but not yet visible to its readers. */
const MAX_PATHS = 1000

/**
 * Tracks local changes that the peer has stored but hides from its readers. A peer hides changes that are future-dated
 * or may undo a delete. Hidden changes don't count towards a quorum.
 */
export class HiddenChanges {
  /** The paths that the peer hides from its readers, oldest first, each with its acknowledged sequence number. */
  readonly #paths = new Map<string, number>()
  /** The last sequence number whose path was dropped to save memory. Changes up to it count as hidden. */
  #hiddenUpTo = 0

  /** Records that the peer acknowledged changes up to `upTo`, but does not yet show those at `paths` to readers. */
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

  /** True if the peer may be hiding one of `changes` from its readers, for example for a future timestamp. */
  hides(changes: ReadonlyMap<string, number>): boolean {
    for (const seq of changes.values()) if (seq <= this.#hiddenUpTo) return true
    for (const [path, upTo] of this.#paths) {
      const seq = changes.get(path)
      if (seq !== undefined && seq <= upTo) return true
    }
    return false
  }
}
