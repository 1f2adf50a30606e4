import type { Entry } from '../core/entry.ts'

/** A version that is not the newest one of its path any more, or never was. */
export interface KeptVersion {
  readonly entry: Entry
  /** `superseded`: a later version replaced it here. `overruled`: it lost to a concurrent version, maybe on arrival. */
  readonly kind: 'superseded' | 'overruled'
  /** The time at which it entered the history, in nanoseconds of this node's clock. */
  readonly keptAt: bigint
  /** The position in the path's history. */
  readonly place: number
}

/** The bounds of a page of history. */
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
  /** The start of the next page, if there is one. */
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
  /** Clears the history of a path or glob; resolves to the number of paths. */
  clearHistory?(pattern: string): Promise<number>
}
