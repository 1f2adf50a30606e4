import type { Entry } from '../core/entry.ts'

/** A version that is not the newest one of its path any more, or never was. */
export interface KeptVersion {
  readonly entry: Entry
  /**
   * `superseded`: it was what the path held here, until a later one came. `overruled`: it lost against one whose writer
   * did not know it, as far as this node can tell; it may never have been held here.
   */
  readonly kind: 'superseded' | 'overruled'
  /** When it was kept: nanoseconds of this node's wall time. */
  readonly keptAt: bigint
  /** Counts what was kept of the path. */
  readonly place: number
}

/** Which stretch of a history to read. */
export interface HistoryRange {
  /** The most versions. */
  readonly limit: number
  /** Only those in places before this one. Default: from the newest on. */
  readonly before?: number
}

/** A stretch of the history of a path. */
export interface HistoryPage {
  /** The entry that readers see at the path, else the tombstone. */
  readonly current: Entry | undefined
  /** The last one that was kept comes first. */
  readonly versions: readonly KeptVersion[]
  /** Where the next page begins; left out if there is none. */
  readonly next?: number
}

/** A path whose entry was deleted. */
export interface Deletion {
  readonly path: string
  readonly stamp: bigint
  /** Left out once it is collected, and only the path's history is left. */
  readonly tombstone?: Entry
}

/** The part of a store that keeps earlier versions. */
export interface HistoryStore {
  /** Earlier versions of a path. Left out by a store that keeps nothing of it. */
  history?(path: string, range: HistoryRange): Promise<HistoryPage>
  /** All deletions that the store remembers, in no particular order. */
  deletions?(): AsyncIterable<readonly Deletion[]>
  /** Lets go of what is kept of the path, or of all that the glob matches; resolves to how many paths that were. */
  clearHistory?(pattern: string): Promise<number>
}
