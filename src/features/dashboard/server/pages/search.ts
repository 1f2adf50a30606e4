import { isGlob, literalPrefix, matches } from '../../../../core/path.ts'
import { turnEnd } from '../../../../runtime/event-loop.ts'
import { isIn, type SortedPaths } from '../sorted-paths.ts'

/** The number of chunks of paths searched before yielding to the event loop. */
const CHUNKS_PER_TURN = 32

/** A search for paths, with the requested page of results. */
export interface Search {
  /** The search term: a glob that paths must match, or a substring that they must contain. */
  readonly filter: string
  /** Restricts the search to this path and those below it; empty for no restriction. */
  readonly group: string
  /** The page number, counted from 1. */
  readonly page: number
  readonly limit: number
}

/**
 * True if `path` matches `filter` as a glob or substring. If `group` is set, the path must also be in it.
 */
export function finds({ filter, group }: Search, path: string): boolean {
  if (group !== '' && !isIn(group, path)) return false
  return isGlob(filter) ? matches(filter, path) : path.includes(filter)
}

/**
 * Returns one page of the paths that match a search, and the total number of matches.
 * @param mayRead selects the paths that the caller may read; undefined selects all
 */
export async function searchPaths(
  paths: SortedPaths,
  search: Search,
  mayRead?: (path: string) => boolean,
): Promise<{ keys: string[]; total: number }> {
  const { filter, group, page, limit } = search
  const first = (page - 1) * limit
  if (filter === '' && group === '' && mayRead === undefined) {
    return { keys: paths.slice(first, limit), total: paths.size }
  }
  const keys: string[] = []
  let total = 0
  const chunks = paths.chunksOf(isGlob(filter) ? literalPrefix(filter) : group)
  for (const [at, chunk] of chunks.entries()) {
    if (at % CHUNKS_PER_TURN === CHUNKS_PER_TURN - 1) await turnEnd()
    for (const path of chunk) {
      if (!finds(search, path) || mayRead?.(path) === false) continue
      if (total >= first && keys.length < limit) keys.push(path)
      total++
    }
  }
  return { keys, total }
}
