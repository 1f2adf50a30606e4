import { skerryError } from '../../core/errors.ts'
import { literalPrefix } from '../../core/path.ts'
import { cursorJson, cursorKeys } from '../../core/query/cursor.ts'
import { parseExact } from '../../core/query/parse.ts'
import type { Position } from '../../core/query/query.ts'

/** The query parameter for the page cursor. */
export const AFTER = 'after'

const CURSOR = /^(\d{1,19}) ([^\n]+)(?:\n(.+))?$/s

/** Encodes a page cursor for URLs. To keep it short, the start that all paths of the glob share is left out. */
function cursorOf(glob: string, last: Position): string {
  const text = `${last.created} ${last.path.slice(literalPrefix(glob).length)}`
  const json = cursorJson(last)
  return Buffer.from(json === '' ? text : `${text}\n${json}`).toString('base64url')
}

/**
 * Decodes a cursor for a page of the glob.
 * @throws SKERRY_RANGE_INVALID
 */
export function placeOf(glob: string, cursor: string): Position {
  const bytes = Buffer.from(cursor, 'base64url')
  const [, created, rest, json] = CURSOR.exec(bytes.toString()) ?? []
  const refuse = (): never => {
    throw skerryError('RANGE_INVALID', AFTER, cursor, 'take it from the Link header of a page')
  }
  // The decoder silently skips invalid characters, so check the round trip.
  if (created === undefined || bytes.toString('base64url') !== cursor) return refuse()
  const value = json === undefined ? undefined : parseExact(AFTER, json, refuse)
  const path = literalPrefix(glob) + rest
  return { created: BigInt(created), path, ...cursorKeys({ path, key: value, sortKeys: value }) }
}

/** Makes the `Link` header for the next page. Its URL is only a query string, so it works behind any proxy prefix. */
export function nextLink(glob: string, query: URLSearchParams, last: Position): string {
  const next = new URLSearchParams(query)
  next.set(AFTER, cursorOf(glob, last))
  return `<?${next.toString()}>; rel="next"`
}
