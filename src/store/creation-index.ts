import type { Entry } from '../core/entry.ts'

/** A range of creation times, and the direction to read it in. */
export interface CreationRange {
  /** Inclusive lower bound of the creation time; `to` is the inclusive upper bound. */
  readonly from?: bigint | undefined
  readonly to?: bigint | undefined
  /** True to read from newest to oldest. */
  readonly reverse?: boolean
  /** Hint: the number of entries that the caller expects to read. */
  readonly expected?: number
}

/** Lists the entries of globs in the order of creation, so that a page need not go through all entries. */
export interface CreationIndex {
  /** True if this index can list the glob's entries now. A glob that is not covered may become covered later. */
  covers(glob: string): boolean
  /** Lists the visible entries of an indexed glob by creation time. Ties are in no particular order. */
  entries(glob: string, range: CreationRange): AsyncIterable<Entry>
}
