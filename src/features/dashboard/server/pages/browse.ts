import { timestampOf } from '../../../../core/entry.ts'
import { SkerryError } from '../../../../core/errors.ts'
import { EVERYTHING } from '../../../../core/path.ts'
import { turnEnd } from '../../../../runtime/event-loop.ts'
import { SortedPaths } from '../sorted-paths.ts'
import { assertMay, type Principal } from '../../../../server/access/access.ts'
import { type Count, needsAttention } from '../../count.ts'
import type { Inspector } from '../inspector.ts'
import { msOf, previewOf } from './preview.ts'
import { Matcher, MAX_SEARCHED_CHARACTERS } from './matcher.ts'
import { countsIn } from './fields.ts'
import { foldersIn } from './folders.ts'
import { searchIn } from './query.ts'
import { Ranking } from './ranking.ts'
import { searchPaths } from './search.ts'
import type { PagesSource } from './source.ts'

/** Limit on the groups (distinct first path segments) in a response. A flat key space has one group per entry. */
const MAX_GROUPS = 200

/** Limit on the total size of the values read for one page; later rows show only their path. */
const MAX_READ_CHARACTERS = 16 * 1024 * 1024

/** Limit on the counters that a row marks. */
const MAX_MARKED_COUNTS = 3

/** Returns one page of search results for the dashboard, and the number of entries per first path segment. */
export async function browsePage(
  source: PagesSource,
  query: URLSearchParams,
  principal: Principal,
) {
  const { inspector } = source
  const search = searchIn(query)
  const { page, limit, filter } = search
  const sort = query.get('sort') || 'path'
  const matcher = new Matcher(search)
  const isPlain = sort === 'path' && !matcher.needsValues && !/[\s"]/.test(filter)
  const index = isPlain && principal.may('read', EVERYTHING) ? await inspector.paths() : undefined
  const { all, keys, ...counts } =
    index === undefined
      ? await scan(inspector, principal, matcher, new Ranking(sort, search, matcher))
      : { all: index, ...(await searchPaths(index, search)) }
  if (principal.anonymous && all.size === 0) assertMay(principal, 'read', EVERYTHING)
  const groups = all.firstGroups(MAX_GROUPS).map((name) => ({ name, count: all.groups.get(name)! }))
  const entries = await linesOf(source, keys, matcher)
  const folders = search.group === '' ? {} : await foldersIn(all, search.group, source.env)
  return {
    groups,
    groupCount: all.groups.size,
    held: all.size,
    ...folders,
    entries,
    ...counts,
    page,
    limit,
  }
}

/** Searches all entries that the user may read. Also counts the long values that were only partly searched. */
async function scan(
  inspector: Inspector,
  principal: Principal,
  matcher: Matcher,
  ranking: Ranking,
) {
  const all = new SortedPaths()
  const readsAll = principal.may('read', EVERYTHING)
  let partlySearched = 0
  await inspector.scan(matcher.needsValues || ranking.needsValues, (entry) => {
    const { path, data } = entry
    if (!readsAll && !principal.may('read', path)) return
    all.add(path)
    if (!matcher.covers(path)) return
    if (matcher.accepts(path, data!)) ranking.add(entry)
    else if (data!.length > MAX_SEARCHED_CHARACTERS) partlySearched++
  })
  return {
    all,
    keys: ranking.paths,
    total: ranking.total,
    ...(partlySearched > 0 && { partlySearched }),
    ...(matcher.hints.length > 0 && { hints: matcher.hints }),
  }
}

interface Line extends Partial<ReturnType<typeof previewOf>> {
  readonly changedMs?: number
  /** The counters that are below 0 or uncertain, if there are any. */
  readonly counts?: readonly Count[]
  readonly spellings?: readonly string[]
  readonly error?: string
  readonly unread?: boolean
}

async function linesOf(source: PagesSource, paths: readonly string[], matcher: Matcher) {
  const lines = []
  let read = 0
  for (const path of paths) {
    const line: Line =
      read < MAX_READ_CHARACTERS ? await lineOf(source, path, matcher) : { unread: true }
    read += line.characters ?? 0
    lines.push({ path, ...line })
    if (read > MAX_SEARCHED_CHARACTERS) await turnEnd()
  }
  return lines
}

/** Reads an entry as a row: empty if it was deleted meanwhile, or with an error code if it is unreadable. */
async function lineOf(
  { state, inspector }: PagesSource,
  path: string,
  matcher: Matcher,
): Promise<Line> {
  try {
    const entry = await state.peek(path)
    if (!entry) return {}
    const counts = countsIn(entry, inspector).filter(needsAttention).slice(0, MAX_MARKED_COUNTS)
    const preview = previewOf(entry, matcher)
    const spellings = matcher.spellingsIn([path, preview.text, preview.excerpt].join(' '))
    return {
      changedMs: msOf(timestampOf(entry)),
      ...preview,
      ...(spellings.length > 0 && { spellings }),
      ...(counts.length > 0 && { counts }),
    }
  } catch (error) {
    if (error instanceof SkerryError) return { error: error.code }
    throw error
  }
}
