import { skerryError } from '../../core/errors.ts'

/**
 * Reads the number or size of a page.
 * @throws SKERRY_RANGE_INVALID
 */
export function numberIn(query: URLSearchParams, name: string, fallback: number): number {
  const text = query.get(name)
  if (text === null || text === '') return fallback
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text)
  throw skerryError('RANGE_INVALID', name, text, 'use a whole number of at least 1')
}
