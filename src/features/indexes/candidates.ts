import { matches } from '../../core/path.ts'
import { allHold, type Position, type Query } from '../../core/query/query.ts'
import { Selection } from '../../state/reads/selection.ts'
import { walkByTerms } from './compound-order.ts'
import type { Index } from './index.ts'
import type { Candidates, Row, Rows } from './rows.ts'

/** The number of index rows to sort beyond a query's limit, since some may fail a condition on an unindexed field. */
const SPARE_PLACES = 64

/** The most rows of a condition that are listed, without a pause, to narrow a search before entries are read. */
const MAX_INTERSECTED = 8192

/** Looks rows up by the query's conditions or order, unless the glob has fewer rows than that would read. */
export function candidatesOf(
  glob: string,
  query: Query,
  rows: Rows,
  wanted: readonly string[],
): Candidates {
  const candidates = rows.candidates(query, wanted)
  const folder = rows.folderOf(glob)
  if (folder === undefined) return candidates
  // If the glob's rows are spread evenly, a walk in order finds one in each `rows.size / folder.size`.
  const cost = Math.min(
    rows.estimate(query),
    candidates.isOrdered ? (query.limit * rows.size) / folder.size : Infinity,
  )
  return folder.size < cost ? folder : candidates
}

/** Looks up a query's possible matches in an index. With a limit, sorts them so that reading can stop early. */
export function placesOf(glob: string, query: Query, rows: Rows) {
  const sortFields = query.limit === Infinity ? [] : query.terms.map(({ field }) => field)
  const candidates = candidatesOf(glob, query, rows, sortFields.slice(1))
  if (candidates.isOrdered && sortFields.length > 1) {
    const walked = walkByTerms(rows.snapshot(), query)
    return { places: matchingRows(glob, query, rows, walked), isOrdered: true }
  }
  const found = (among: Candidates) => matchingRows(glob, query, rows, among.rows)
  if (query.limit === Infinity || query.isRanked || !sortFields.every((field) => rows.has(field))) {
    return { places: found(candidates), isOrdered: false }
  }
  function* places(among = candidates) {
    for (const row of found(among)) yield row && query.placeOf(row, rows.fieldsOf(row))
  }
  if (!candidates.isOrdered) return { places: sorted(query, places), isOrdered: true }
  const folder = rows.folderOf(glob)
  // The glob's rows may all lie far along the order, as do the messages of a quiet group.
  function* walkOrSort() {
    let [skipped, last] = [0, query.options.after]
    for (const place of places()) {
      if (place) last = place
      else if (folder && ++skipped > folder.size)
        return yield* sorted(query, () => places(folder), last)
      yield place
    }
  }
  return { places: walkOrSort(), isOrdered: true }
}

/** Yields an index's matches in the query's order, sorting ever larger batches. Yields undefined to allow a pause. */
function* sorted(
  { compare, limit, options }: Query,
  places: () => Iterable<Position | undefined>,
  after = options.after,
) {
  for (let size = 2 * limit + SPARE_PLACES; ; size *= 8) {
    const first = new Selection(compare, size)
    for (const place of places()) {
      if (place && (after === undefined || compare(place, after) > 0)) first.add(place)
      yield undefined
    }
    yield* first.places()
    if (!first.hasMore) return
    after = first.last
  }
}

/** Yields each index row that meets the query's conditions, and undefined for the others, so callers can pause. */
export function* matchingRows(
  glob: string,
  query: Query,
  rows: Rows,
  candidates: Iterable<Row | undefined>,
) {
  const plans = query.plans.map((plan) =>
    plan.map((clauses) => clauses.filter(({ field }) => rows.has(field))),
  )
  for (const row of candidates) {
    if (row === undefined) {
      yield row
      continue
    }
    const fields = rows.fieldsOf(row)
    const passes =
      query.isInPeriod(row) &&
      query.isWithin(row.path) &&
      plans.every((plan) => plan.some((clauses) => allHold(clauses, fields)))
    yield passes && matches(glob, row.path) ? row : undefined
  }
}

/**
 * Looks up a search's possible matches in a text index. `isOrdered` is known once the first place has come.
 * @param rows an index of the query's conditions or order, if there is one
 */
export function placesByText(glob: string, query: Query, index: Index, rows: Rows | undefined) {
  const words = index.words!
  const isNarrower = glob !== index.definition.pattern || query.options.within !== undefined
  const accepts = (path: string) => matches(glob, path) && query.isWithin(path)
  const among = rows?.fewPaths(query, MAX_INTERSECTED)
  const byOrder = rows && !query.isRanked ? placesOf(glob, query, rows) : undefined
  function* places(): Generator<Position | void> {
    const { size, ranked } = yield* words.find(
      query.search!,
      among,
      isNarrower ? accepts : undefined,
    )
    // If the matches are spread evenly, a walk in order finds one in each `words.size / size` entries.
    if (byOrder?.isOrdered && size ** 2 > query.limit * words.size) {
      found.isOrdered = true
      return yield* byOrder.places
    }
    for (const each of ranked) yield each && { path: each.path, created: 0n, key: each.key }
  }
  const found = { places: places(), isOrdered: query.isRanked }
  return found
}
