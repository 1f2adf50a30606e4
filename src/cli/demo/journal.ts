import type { ListedEntry, Listing } from './listing.ts'

export interface Write {
  readonly path: string
  /** The node that acknowledged the write. */
  readonly by: string
  readonly kind: 'created' | 'edited' | 'deleted'
  /**
   * The earliest and latest possible timestamp of the write, in nanoseconds. They differ only for a delete, whose
   * timestamp can't be read back.
   */
  readonly stamp: readonly [bigint, bigint]
  /** The value as JSON; undefined in a deletion. */
  readonly data?: string
}

export interface Outcome {
  readonly path: string
  /** The winning write of the path, if every node shows it; otherwise empty. Simultaneous deletions are all listed. */
  readonly standing: readonly Write[]
  readonly overruled: readonly Write[]
}

/** Records every acknowledged write, to check that the newest one wins on each path. */
export class Journal {
  readonly #writes = new Map<string, Write[]>()
  #size = 0

  get size(): number {
    return this.#size
  }

  add(write: Write): void {
    const before = this.#writes.get(write.path) ?? []
    this.#writes.set(write.path, [...before, write])
    this.#size++
  }

  outcomes(listings: readonly Listing[]): Outcome[] {
    return Array.from(this.#writes, ([path, writes]) => {
      const standing = newest(writes).filter((write) =>
        listings.every(({ entries }) => shows(entries.get(path), write)),
      )
      return { path, standing, overruled: writes.filter((write) => !standing.includes(write)) }
    })
  }

  /** Paths that a node shows although nobody wrote them. */
  unknown(listings: readonly Listing[]): string[] {
    return listings.flatMap(({ entries }) =>
      [...entries.keys()].filter((path) => !this.#writes.has(path)),
    )
  }
}

/** Returns the newest write. Returns several if their timestamps are too imprecise to order them. */
function newest(writes: readonly Write[]): Write[] {
  const latest = writes.map(({ stamp: [from] }) => from).reduce((a, b) => (a > b ? a : b))
  return writes.filter(({ stamp: [, to] }) => to >= latest)
}

function shows(entry: ListedEntry | undefined, { data, stamp: [timestamp] }: Write): boolean {
  if (data === undefined || entry === undefined) return data === undefined && entry === undefined
  return entry.stamp === timestamp && JSON.stringify(entry.data) === data
}
