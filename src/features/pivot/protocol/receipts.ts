interface Awaited {
  /** The number of writes that wait. */
  writes: number
  /** The sequence number of the newest version that each peer is known to have. */
  readonly upTo: Map<string, number>
}

/** Records which peers have the paths whose writes wait for a commit level. Other paths cost nothing. */
export class Receipts {
  readonly #awaited = new Map<string, Awaited>()
  readonly #advanced = new Set<string>()
  /** Called with a peer that has received something awaited. */
  listener: (peer: string) => void = () => undefined

  get paths(): string[] {
    return [...this.#awaited.keys()]
  }

  /** Starts tracking these paths, and returns a function that stops it. */
  await(paths: readonly string[]): () => void {
    for (const path of paths) {
      const awaited = this.#awaited.get(path) ?? { writes: 0, upTo: new Map<string, number>() }
      awaited.writes++
      this.#awaited.set(path, awaited)
    }
    return () => {
      for (const path of paths)
        if (--this.#awaited.get(path)!.writes === 0) this.#awaited.delete(path)
    }
  }

  /** Records that a peer has a version. {@link announce} notifies the listener. */
  note(peer: string, path: string, seq: number): void {
    const upTo = this.#awaited.get(path)?.upTo
    if (upTo === undefined || seq <= (upTo.get(peer) ?? -1)) return
    upTo.set(peer, seq)
    this.#advanced.add(peer)
  }

  /** Calls the listener if the peer has received something. That checks all waiting writes, so call it once a batch. */
  announce(peer: string): void {
    if (this.#advanced.delete(peer)) this.listener(peer)
  }

  /** True if the peer has these changes (path → sequence number), or later ones. */
  has(peer: string, changes: ReadonlyMap<string, number>): boolean {
    for (const [path, seq] of changes) {
      if ((this.#awaited.get(path)?.upTo.get(peer) ?? -1) < seq) return false
    }
    return true
  }
}
