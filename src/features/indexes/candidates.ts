import { matches } from '../../core/path.ts'
import { allHold, type Position, type Query } from '../../core/query/query.ts'
import { Selection } from '../../state/reads/selection.ts'
import type { Row, Rows } from './rows.ts'

/** The number of index rows to sort beyond a query's limit, since some may fail a condition on an unindexed field. */
const SPARE_PLACES = 64

/** Looks up a query's possible matches in an index. With a limit, sorts them so that reading can stop early. */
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

/** Yields an index's matches in the query's order, sorting ever larger batches. Yields undefined to allow a pause. */
function* sorted({ compare, limit, options }: Query, places: () => Iterable<Position | undefined>) {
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
