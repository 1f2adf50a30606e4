import { skerryError } from '../../../../core/errors.ts'
import { numberIn } from '../../../../server/http/page-number.ts'
import type { Search } from './search.ts'

const DEFAULT_PAGE_ROWS = 50

/** Limit on the rows of a page that shows values, since each row costs a read. */
const MAX_PAGE_ROWS = 100

/**
 * Parses the URL's search parameters `filter`, `group`, `page` and `limit`.
 * @throws SKERRY_RANGE_INVALID
 */
export function searchIn(query: URLSearchParams, maxRows = MAX_PAGE_ROWS): Search {
  return {
    filter: query.get('filter') ?? '',
    group: query.get('group') ?? '',
    page: numberIn(query, 'page', 1),
    limit: Math.min(numberIn(query, 'limit', DEFAULT_PAGE_ROWS), maxRows),
  }
}

/**
 * Reads a time in milliseconds since the epoch.
 * @throws SKERRY_RANGE_INVALID
 */
export function timeIn(query: URLSearchParams, name: string, fallback: number): number {
  const text = query.get(name)
  if (text === null || text === '') return fallback
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw skerryError('RANGE_INVALID', name, text, 'use milliseconds since 1970')
}

/** True if the row with that index, counted from 0, is on the page. */
export function isOnPage({ page, limit }: Search, index: number): boolean {
  return Math.floor(index / limit) === page - 1
}
