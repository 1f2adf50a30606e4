import type { Entry } from '../core/entry.ts'

/** A range of creation times, and the direction to read it in. */
export interface CreationRange {
  /** The earliest creation time to include. */
  readonly from?: bigint | undefined
  /** The latest creation time to include. */
  readonly to?: bigint | undefined
  /** True to read from newest to oldest. */
  readonly reverse?: boolean
  /** The number of entries after which the caller may stop. It sizes the first read. */
  readonly expected?: number
}

/** Lists the entries of globs in the order of creation, so that a page need not go through all entries. */
export interface CreationIndex {
  /** True if this index can currently list the glob's entries. A false result may turn true later. */
  covers(glob: string): boolean
  /** Lists the visible entries of an indexed glob by creation time. Ties are in no particular order. */
  entries(glob: string, range: CreationRange): AsyncIterable<Entry>
}
