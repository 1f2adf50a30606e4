import { skerryError } from '../../core/errors.ts'
import type { CountQuery } from '../../core/query/options.ts'
import { invalidRange, searchOf, whereOf } from '../../core/query/words.ts'
import type { Range } from '../../state/reads/range.ts'
import { AFTER, placeOf } from './paging.ts'

/** Proxies refuse an answer whose headers exceed 4 KiB. */
const MAX_HINTS_CHARACTERS = 1500

const WHOLE = /^\d{1,19}$/

/**
 * Parses the URL parameters for listing a glob: its conditions, search, order and page. Ignores other parameters.
 * @throws SKERRY_RANGE_INVALID
 */
export function rangeOf(glob: string, query: URLSearchParams): Range {
  // Other systems use this syntax. Ignoring it would return the whole list.
  const foreign = [...query.keys()].find((name) => /^where[[.]/.test(name))
  if (foreign !== undefined) invalidRange('where', foreign, 'write it as where=stock:lt:5')
  const limit = single(query, 'limit')
  const from = single(query, 'from')
  const to = single(query, 'to')
  const order = single(query, 'order')
  const after = single(query, AFTER)
  return {
    where: whereOf(query.getAll('where')),
    search: searchIn(query),
    orderBy: single(query, 'orderBy'),
    collate: single(query, 'collate'),
    readable: isReadable(query),
    // NaN is refused when the range is validated.
    ...(limit !== undefined && { limit: WHOLE.test(limit) ? Number(limit) : NaN }),
    ...(from !== undefined && { from: nanoseconds('from', from) }),
    ...(to !== undefined && { to: nanoseconds('to', to) }),
    ...(order !== undefined && { order: order as 'asc' | 'desc' }),
    ...(after !== undefined && { after: placeOf(glob, after) }),
  }
}

/** Only `searchFields` turns a search on, since existing callers may send `search` and rely on its being ignored. */
function searchIn(query: URLSearchParams): Range['search'] {
  if (!query.has('searchFields')) return undefined
  return searchOf(single(query, 'search'), single(query, 'searchFields'), isSet(query, 'typos'))
}

/** Adds a hint if the URL has a search that was ignored. */
export function withSearchHint(query: URLSearchParams, hints: readonly string[] = []) {
  if (!query.has('search') || query.has('searchFields')) return hints
  return ["'search' was ignored; name its fields by searchFields", ...hints]
}

/**
 * Parses the URL parameters `count`, `groupBy` and `sum`. Returns undefined if the request asks for a list instead.
 * @throws SKERRY_RANGE_INVALID
 */
export function countOf(query: URLSearchParams): CountQuery | undefined {
  const [count, groupBy, sum] = ['count', 'groupBy', 'sum'].map((name) => single(query, name))
  const isAsked =
    count === '' || count?.toLowerCase() === 'true' || groupBy !== undefined || sum !== undefined
  return isAsked ? { groupBy, sum } : undefined
}

/**
 * Reads a URL parameter that may be given only once.
 * @throws SKERRY_RANGE_INVALID if it is repeated
 */
export function single(query: URLSearchParams, name: string): string | undefined {
  const values = query.getAll(name)
  if (values.length > 1) throw skerryError('RANGE_INVALID', name, values.join(), 'give it once')
  return values[0]
}

/** Writes as many hints as fit into a header, as JSON in ASCII. */
export function hintsHeader(hints: readonly string[] = []): string {
  const json = JSON.stringify(hints).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return json.length <= MAX_HINTS_CHARACTERS ? json : hintsHeader(hints.slice(0, -1))
}

export function isReadable(query: URLSearchParams): boolean {
  return isSet(query, 'readable')
}

function isSet(query: URLSearchParams, name: string): boolean {
  const text = single(query, name) ?? 'false'
  if (!['', 'true', 'false'].includes(text)) invalidRange(name, text, 'use true or false')
  return text !== 'false'
}

function nanoseconds(name: string, text: string): bigint {
  if (WHOLE.test(text)) return BigInt(text)
  throw skerryError('RANGE_INVALID', name, text, 'use whole nanoseconds since the epoch')
}
