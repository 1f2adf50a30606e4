import { timestampOf } from '../../../../core/entry.ts'
import { skerryError } from '../../../../core/errors.ts'
import { EVERYTHING } from '../../../../core/path.ts'
import { assertMay, type Principal } from '../../../../server/access/access.ts'
import { Matcher } from './matcher.ts'
import { searchIn } from './query.ts'
import { Ranking } from './ranking.ts'
import type { PagesSource } from './source.ts'

/** Limits on one answer, which is built in memory. */
const MAX_ENTRIES = 50_000
const MAX_CHARACTERS = 8 * 1024 * 1024

/**
 * Returns all results of a search, with whole values, for a download. Reads them in one pass: with paging, an entry
 * that moves in the order meanwhile would be left out or listed twice.
 * @throws SKERRY_REQUEST_INVALID beyond the limits
 */
export async function foundPage(
  { inspector }: PagesSource,
  query: URLSearchParams,
  principal: Principal,
) {
  const search = { ...searchIn(query), page: 1, limit: MAX_ENTRIES }
  const matcher = new Matcher(search)
  const ranking = new Ranking(query.get('sort') || 'path', search, matcher)
  const texts = new Map<string, { text: string; stamp: string }>()
  let characters = 0
  await inspector.scan(true, (entry) => {
    const { path, data } = entry
    if (!principal.may('read', path) || !matcher.covers(path)) return
    if (!matcher.accepts(path, data!)) return
    characters += path.length + data!.length
    if (texts.size === MAX_ENTRIES || characters > MAX_CHARACTERS) {
      const most = `${MAX_ENTRIES} entries and ${MAX_CHARACTERS} characters`
      const advice = 'narrow the search, or use skerry export'
      throw skerryError('REQUEST_INVALID', `a download has at most ${most}; ${advice}`)
    }
    texts.set(path, { text: data!, stamp: String(timestampOf(entry)) })
    ranking.add(entry)
  })
  if (principal.anonymous && texts.size === 0) assertMay(principal, 'read', EVERYTHING)
  return { found: ranking.paths.map((path) => ({ path, ...texts.get(path)! })) }
}
