import type { Entry } from '../core/entry.ts'

/** A range of creation times, and the direction to read it in. */
export interface CreationRange {
  /** Only entries created at or after this, and at or before `to`. */
  readonly from?: bigint | undefined
  readonly to?: bigint | undefined
  /** True begins with the newest entry. */
  readonly reverse?: boolean
  /** Number of entries that the reader will probably take. */
  readonly expected?: number
}

/** Lists the entries of globs in the order of creation, so that a page need not go through all entries. */
export interface CreationIndex {
  /** True if it has all that the glob lists, which it may gain with time. */
  covers(glob: string): boolean
  /** Visible entries of such a glob. Entries that were created at the same moment come in any order. */
  entries(glob: string, range: CreationRange): AsyncIterable<Entry>
}
