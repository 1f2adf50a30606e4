import { skerryError } from '../../core/errors.ts'
import { literalPrefix } from '../../core/path.ts'
import { keyJson, keyOf } from '../../core/query/key.ts'
import { parseExact } from '../../core/query/parse.ts'
import type { Place } from '../../core/query/query.ts'

/** The parameter of a query that says behind which entry a page begins. */
export const AFTER = 'after'

const CURSOR = /^(\d{1,19}) ([^\n]+)(?:\n(.+))?$/s

/** A place as text for URLs. What all paths of the glob begin with is left out, to keep it short. */
function cursorOf(glob: string, { created, path, key }: Place): string {
  const text = `${created} ${path.slice(literalPrefix(glob).length)}`
  return Buffer.from(key === undefined ? text : `${text}\n${keyJson(key)}`).toString('base64url')
}

/**
 * The place that a cursor for a page of the glob stands for.
 * @throws SKERRY_RANGE_INVALID
 */
export function placeOf(glob: string, cursor: string): Place {
  const bytes = Buffer.from(cursor, 'base64url')
  const [, created, rest, json] = CURSOR.exec(bytes.toString()) ?? []
  const refuse = (): never => {
    throw skerryError('RANGE_INVALID', AFTER, cursor, 'take it from the Link header of a page')
  }
  // Decoding passes over what is no base64url.
  if (created === undefined || bytes.toString('base64url') !== cursor) return refuse()
  const key = json === undefined ? undefined : keyOf(parseExact(AFTER, json, refuse))
  return { created: BigInt(created), path: literalPrefix(glob) + rest, key }
}

/**
 * The `Link` header that leads from a page of the glob, asked for by `query`, to the entries after `last`. It is only a
 * query, which is right under whatever path a proxy shows the node.
 */
export function nextLink(glob: string, query: URLSearchParams, last: Place): string {
  const next = new URLSearchParams(query)
  next.set(AFTER, cursorOf(glob, last))
  return `<?${next.toString()}>; rel="next"`
}
