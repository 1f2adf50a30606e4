/** Limit on the paths remembered as stored by a peer but not yet visible to its readers. */
const MAX_PATHS = 1000

/**
 * Tracks local changes that the peer has stored but hides, since they are future-dated or may undo a delete. They don't
 * count towards a quorum.
 */
export class HiddenChanges {
  /** For each path that the peer stores but hides: the sequence number in the ack that said so. Oldest first. */
  readonly #paths = new Map<string, number>()
  /** The peer is assumed to hide all changes up to this sequence number, since `#paths` has evicted their paths. */
  #hiddenUpTo = 0

  /** Records the paths that the peer has stored but hides from readers, from its acknowledgement of `upTo`. */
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

  /** True if the peer may still hide any of these changes (path → sequence number) from its readers. */
  hides(changes: ReadonlyMap<string, number>): boolean {
    for (const seq of changes.values()) if (seq <= this.#hiddenUpTo) return true
    for (const [path, upTo] of this.#paths) {
      const seq = changes.get(path)
      if (seq !== undefined && seq <= upTo) return true
    }
    return false
  }
}
