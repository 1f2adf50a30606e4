import type { Previewed } from './preview.tsx'

/** An entry as a line of a list. */
export interface Line extends Previewed {
  readonly path: string
  /** Undefined if the entry is gone. */
  readonly changedMs?: number
  /** The error code if the entry can't be read. */
  readonly error?: string
  /** True if the value was skipped because earlier values of the page are large. */
  readonly unread?: boolean
}

/** The answer of `GET /?api=browse`. */
export interface Browsed {
  /** Entries by the first segment of their paths. */
  readonly groups: readonly { readonly name: string; readonly count: number }[]
  /** The number of groups; only the first are listed. */
  readonly groupCount: number
  /** The number of all entries. */
  readonly held: number
  readonly entries: readonly Line[]
  /** The number of entries found. */
  readonly total: number
  /** The number of values that were too long to be searched to their end. */
  readonly partlySearched?: number
}
