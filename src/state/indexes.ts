import type { Entry } from '../core/entry.ts'
import type { Fields } from '../core/query/key.ts'
import type { Place, Query } from '../core/query/query.ts'
import type { EntryStore } from '../store/entry-store.ts'
import type { Selection } from './reads/selection.ts'

/**
 * The port to secondary indexes. An index returns candidates, and the caller tests each against the query. Both
 * look-ups resolve to false, without a visit, if no index can answer; the caller then scans.
 */
export interface SecondaryIndexes {
  /** Undefined if no member is unique. */
  readonly uniqueness: Uniqueness | undefined
  /** True if an index has a member of the query's conditions, or the member that orders its page. */
  serves(glob: string, query: Query): boolean
  /** Visits candidate entries until the visitor has filled the selection. */
  select(
    glob: string,
    query: Query,
    selection: Selection,
    visitor: (entry: Entry) => void,
  ): Promise<boolean>
  /** Visits all candidates, with at least these members and those of the conditions. */
  each(
    glob: string,
    query: Query,
    members: readonly string[],
    visitor: (place: Place, fields: Fields) => void,
  ): Promise<boolean>
}

/** Enforces unique members. All writes must pass through it to the store. */
export interface Uniqueness extends Pick<EntryStore, 'write' | 'deliver'> {
  /**
   * Reserves the unique values in the data of a write. Call it inside the write's `decide`.
   * @throws SKERRY_VALUE_TAKEN, SKERRY_INDEX_UNAVAILABLE
   */
  claim(path: string, data: string): void
}
