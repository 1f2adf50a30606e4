import type { Entry } from '../core/entry.ts'
import type { Fields } from '../core/query/key.ts'
import type { Place, Query } from '../core/query/query.ts'
import type { EntryStore } from '../store/entry-store.ts'

/**
 * The interface to secondary indexes. An index yields only candidate entries, and the caller tests each against the
 * query. `select` and `each` resolve to false if no index can serve the query; the caller then scans.
 */
export interface SecondaryIndexes {
  /** Enforces unique constraints on JSON fields; undefined if no index declares one. */
  readonly uniqueness: Uniqueness | undefined
  /** True if an index exists on a field that the query filters by, or on the sort field of a query with a limit. */
  serves(glob: string, query: Query): boolean
  /** Visits the entries that may match a query, found by an index. Skips those that sort after `selection.last`. */
  select(
    glob: string,
    query: Query,
    selection: { readonly last: Place | undefined },
    visitor: (entry: Entry) => void,
  ): Promise<boolean>
  /** Calls `visitor` for each possible match of a query. Passes the JSON fields in `members` and in the query. */
  each(
    glob: string,
    query: Query,
    members: readonly string[],
    visitor: (place: Place, fields: Fields) => void,
  ): Promise<boolean>
}

/** Enforces unique constraints on JSON fields. Every write to the store must go through this interface. */
export interface Uniqueness extends Pick<EntryStore, 'write' | 'deliver'> {
  /**
   * Reserves the values of the unique fields in `data`, so that only the entry at `path` may use them. Must be called
   * inside the `decide` callback of a store write.
   * @throws SKERRY_VALUE_TAKEN, SKERRY_INDEX_UNAVAILABLE
   */
  claim(path: string, data: string): void
}
