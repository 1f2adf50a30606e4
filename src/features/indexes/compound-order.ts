import { COMPOSITE, type Key } from '../../core/query/key.ts'
import type { Query } from '../../core/query/query.ts'
import { spansOf } from '../../core/query/spans.ts'
import type { Row, Rows, Walk } from './rows.ts'

/**
 * Walks an index for an order by several fields, one group of equal first values after the other. The `sortKeys` of a
 * row are only those by which it is in order, so a reader has to take all rows that tie in them. Yields undefined for
 * a skipped row, so that callers can pause.
 * @param rows a snapshot of an index that has the first field
 */
export function* walkByTerms(rows: Rows, query: Query): Generator<Row | undefined> {
  const [first, second] = [query.terms[0]!, query.terms[1]!]
  const { after } = query.options
  const spans = spansOf(first.field, query.clauses)
  const needsAllKeys = query.allClauses.length > 0
  const walkFrom = (start: Walk['after']) =>
    rows.walk({ ...first, spans, after: start, needsAllKeys })
  let walk = walkFrom(after && { key: after.key })
  let skipped = 0
  // If a group is spread evenly, the second field's order has one of its rows in each `rows.size / count`. Where that
  // fails, the count of skipped rows limits the waste to two passes over the index.
  const isLarge = (key: Key) =>
    rows.has(second.field) &&
    skipped < rows.size &&
    rows.countOf(first.field, key) ** 2 > query.limit * rows.size
  for (let next = walk.next(); !next.done;) {
    const key = rows.fieldsOf(next.value)(first.field)
    const isInGroup = (row: Row) => rows.fieldsOf(row)(first.field) === key
    if (!isLarge(key)) {
      for (; !next.done && isInGroup(next.value); next = walk.next())
        yield { ...next.value, sortKeys: [key] }
      continue
    }
    for (const row of rows.walk(bySecondTerm(query, key))) {
      const isMember = isInGroup(row)
      if (!isMember) skipped++
      yield isMember ? { ...row, sortKeys: [key, rows.fieldsOf(row)(second.field)] } : undefined
    }
    // Continue behind the group's last row.
    const [last] = rows.walk({ ...first, spans: [[key, key]], isDescending: !first.isDescending })
    walk = walkFrom({ key, path: last!.path })
    do next = walk.next()
    while (!next.done && isInGroup(next.value))
  }
}

/** Describes the scan of the second field for the group whose first value is `key`. */
function bySecondTerm({ terms, options: { after } }: Query, key: Key): Walk {
  const walk: Walk = { ...terms[1]!, spans: [[undefined, COMPOSITE]], needsAllKeys: true }
  if (after === undefined || after.key !== key) return walk
  return {
    ...walk,
    after: { key: after.sortKeys![1], ...(terms.length === 2 && { path: after.path }) },
  }
}
