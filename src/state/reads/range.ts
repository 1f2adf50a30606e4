import { assertJson } from '../../core/json.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import { timeMistake } from '../../core/query/milliseconds.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import { cursorJson } from '../../core/query/cursor.ts'
import { type Position, Query, type QueryOptions } from '../../core/query/query.ts'
import { invalidRange } from '../../core/query/words.ts'

/** The options for listing entries: filter conditions, sort order and paging. */
export interface Range extends Omit<QueryOptions, 'after'> {
  /** Returns only entries that sort after this one, usually the last entry of the previous page. */
  readonly after?: (Position & { readonly data?: unknown }) | undefined
}

/**
 * Validates list options, and builds the query and its paging cursor.
 * @throws SKERRY_RANGE_INVALID, SKERRY_CALL_MISTAKEN
 */
export function queryOf(range: Range): Query {
  refuseMistake(timeMistake(range))
  const { after, orderBy } = range
  if (orderBy === undefined || typeof after?.data !== 'string')
    return new Query(range, invalidRange)
  const query = new Query({ ...range, after: undefined }, invalidRange)
  assertJson(after.data)
  const fields = fieldsOf({ ...after, data: after.data })
  return new Query({ ...range, after: query.placeOf(after, fields) }, invalidRange)
}

/** Builds a canonical cache key for a query, so that equivalent queries share one subscription result. */
export function listName(pattern: string, { signature, isDescending, options }: Query): string {
  const { orderBy, collate, limit, from, to, after } = options
  const place = after && `${after.created} ${after.path}\n${cursorJson(after)}`
  const parts = [orderBy, collate, limit, from?.toString(), to?.toString(), place, options.within]
  const isWhole =
    isDescending && signature.length === 0 && parts.every((part) => part === undefined)
  return isWhole ? pattern : `${pattern}\n${JSON.stringify([isDescending, parts, signature])}`
}
