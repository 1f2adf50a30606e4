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
  /** True if the query can use an index: on a JSON field in its conditions or, with a limit, on its sort field. */
  serves(glob: string, query: Query): boolean
  /** Visits a query's candidate entries up to the sort position `selection.last`, set once the page is full. */
  select(
    glob: string,
    query: Query,
    selection: { readonly last: Place | undefined },
    visitor: (entry: Entry) => void,
  ): Promise<boolean>
  /** Visits each index row that may match a query. Passes the fields named in `members` or in the conditions. */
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
   * Reserves the values that `data` has in unique fields for `path`. Call it in the write's `decide` callback.
   * @throws SKERRY_VALUE_TAKEN, SKERRY_INDEX_UNAVAILABLE
   */
  claim(path: string, data: string): void
}
