import type { Entry } from '../../core/entry.ts'
import { assertJson } from '../../core/json.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import { keyJson } from '../../core/query/key.ts'
import type { ListOptions, Source } from '../../core/query/options.ts'
import { type Place, Query } from '../../core/query/query.ts'
import { invalidRange } from '../../core/query/words.ts'
import type { CreationRange } from '../../store/creation-index.ts'

/** The entries of a list, and their order. */
export interface Range extends Omit<ListOptions, 'after'> {
  /** Returns only entries after this place, which is usually the last entry of the previous page. */
  readonly after?: (Place & { readonly data?: unknown }) | undefined
}

/** A range that names no member, and so fits lists of any data. */
export type PlainRange = Omit<Range, 'where' | 'orderBy'>

/** A page of any size. */
export interface LongPage {
  /** Streamed in pieces if too large for memory. */
  readonly entries: Entry[] | AsyncGenerator<Entry[]>
  /** The cursor for the next page, if there is one. */
  readonly last: Place | undefined
  readonly source: Source
}

/** The first entries of a range. */
export interface Page {
  readonly entries: Entry[]
  /** True if further entries follow in the range. */
  readonly hasMore: boolean
}

/** @throws SKERRY_RANGE_INVALID */
export function queryOf(range: Range): Query {
  const query = new Query(range, invalidRange)
  const { after, orderBy } = range
  if (orderBy === undefined || typeof after?.data !== 'string') return query
  assertJson(after.data)
  const fields = fieldsOf({ path: after.path, data: after.data })
  return new Query({ ...range, after: query.placeOf(after, fields) }, invalidRange)
}

/** A key that is equal for equivalent queries; for the whole list, the pattern itself. */
export function listName(pattern: string, { clauses, isDescending, options }: Query): string {
  const { orderBy, limit, from, to, after } = options
  const place = after && `${after.created} ${after.path}\n${keyJson(after.key)}`
  const parts = [orderBy, limit, from?.toString(), to?.toString(), place]
  const where = clauses.map(
    ({ member, operator, operands }) => `${member}:${operator}:${operands.map(keyJson).join()}`,
  )
  const isWhole = isDescending && where.length === 0 && parts.every((part) => part === undefined)
  return isWhole ? pattern : `${pattern}\n${JSON.stringify([isDescending, parts, where.sort()])}`
}

/** The highest time that the index by creation accepts. */
const LAST_TIME = 2n ** 63n - 1n

/** The range of the creation index that covers the query; it may include extra entries at its ends. */
export function creationRangeOf({
  options,
  clauses,
  limit,
  isDescending: reverse,
}: Query): CreationRange {
  const { from = 0n, to = LAST_TIME, after } = options
  const first = after !== undefined && !reverse && after.created > from ? after.created : from
  const last = after !== undefined && reverse && after.created < to ? after.created : to
  return {
    from: asTime(first),
    to: asTime(last),
    reverse,
    ...(clauses.length === 0 && { expected: limit + 1 }),
  }
}

function asTime(time: bigint): bigint {
  return time < 0n ? 0n : time > LAST_TIME ? LAST_TIME : time
}

/** Selects among the paths that a glob matches. */
export interface KeyRange {
  /** Only paths above this one. */
  readonly after?: string
  /** The most paths to return, from the start of the order. Default: all. */
  readonly limit?: number
  /** Called once for each matching path, in no particular order. Default: accepts all. */
  readonly accepts?: (path: string) => boolean
}
