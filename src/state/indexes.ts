import type { Entry } from '../core/entry.ts'
import type { Fields } from '../core/query/key.ts'
import type { Place, Query } from '../core/query/query.ts'
import type { EntryStore } from '../store/entry-store.ts'

/**
 * The port to secondary indexes. An index only yields candidates, and the caller tests each against the query.
 * `select` and `each` resolve to false if no index can answer; the caller then scans.
 */
export interface SecondaryIndexes {
  /** The check of unique members; undefined if no member is unique. */
  readonly uniqueness: Uniqueness | undefined
  /** True if an index covers a member of the query's conditions, or the sort member of a limited list. */
  serves(glob: string, query: Query): boolean
  /** Visits candidate entries, and stops beyond `selection.last`, which the visitor sets once its page is full. */
  select(
    glob: string,
    query: Query,
    selection: { readonly last: Place | undefined },
    visitor: (entry: Entry) => void,
  ): Promise<boolean>
  /** Visits all candidates of a query, with the values of `members` and of the members in its conditions. */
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
