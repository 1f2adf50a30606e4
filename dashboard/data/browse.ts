import type { Previewed } from './preview.tsx'

export interface Line extends Previewed {
  readonly path: string
  /** The time of the last change; undefined if the entry was deleted. */
  readonly changedMs?: number
  /** The error code if the entry can't be read. */
  readonly error?: string
  /** True if the value was skipped because earlier values of the page are large. */
  readonly unread?: boolean
}

/** The answer of `GET /?api=browse`. */
export interface Browsed {
  /** The number of entries under each first path segment. */
  readonly groups: readonly { readonly name: string; readonly count: number }[]
  /** The number of groups; only the first are listed. */
  readonly groupCount: number
  readonly held: number
  readonly entries: readonly Line[]
  readonly total: number
  /** The number of values that were too long to be searched to their end. */
  readonly partlySearched?: number
}
