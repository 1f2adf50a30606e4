import { matches } from '../../core/path.ts'
import type { Place, Query } from '../../core/query/query.ts'
import { Selection } from '../../state/reads/selection.ts'
import type { Row, Rows } from './rows.ts'

/** The number of candidates sorted beyond a page's limit, since some may fail a condition on a member without index. */
const SPARE_PLACES = 64

/** Lists the candidates of a query from an index. For a limited list they are sorted, so that few entries are read. */
export function placesOf(glob: string, query: Query, rows: Rows) {
  const { orderBy } = query.options
  const candidates = rows.candidates(query)
  const found = () => matchingRows(glob, query, rows, candidates.rows)
  if (query.limit === Infinity || (orderBy !== undefined && !rows.has(orderBy))) {
    return { places: found(), isOrdered: false }
  }
  function* places() {
    for (const row of found()) yield row && query.placeOf(row, rows.fieldsOf(row))
  }
  return { places: candidates.isOrdered ? places() : sorted(query, places), isOrdered: true }
}

/** Sorts lazily, in passes of growing size. Yields undefined during a pass, so that the caller can pause. */
function* sorted({ compare, limit, options }: Query, places: () => Iterable<Place | undefined>) {
  let { after } = options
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

/** Tests rows against the conditions on indexed members. Yields undefined for a mismatch, to allow pauses. */
export function* matchingRows(glob: string, query: Query, rows: Rows, candidates: Iterable<Row>) {
  const clauses = query.clauses.filter(({ member }) => rows.has(member))
  for (const row of candidates) {
    const fields = rows.fieldsOf(row)
    const passes =
      query.isInPeriod(row) && clauses.every(({ member, holds }) => holds(fields(member)))
    yield passes && matches(glob, row.path) ? row : undefined
  }
}
