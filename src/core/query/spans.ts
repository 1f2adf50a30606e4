import { COMPOSITE, compareKeys, LAST_TEXT, type Span } from './key.ts'
import { OPERATORS } from './operators.ts'
import { type Clause, isEquality } from './query.ts'

/** One range for each type of value. Texts that begin with a digit have one more, since they may be numbers. */
export const TYPE_SPANS: readonly Span[] = [
  [undefined, undefined],
  [null, null],
  [false, true],
  [-Infinity, Infinity],
  ['', LAST_TEXT],
  ['0', ':'],
  [COMPOSITE, COMPOSITE],
]

/** The sorted key ranges that can satisfy the conditions on a field. */
export function spansOf(field: string, clauses: readonly Clause[]): Span[] {
  let [low, high]: Span = [undefined, COMPOSITE]
  for (const clause of clauses.filter((each) => each.field === field)) {
    if (isEquality(clause)) {
      // Sort the spans and not the keys, since `sort` puts `undefined` last without comparing it.
      const spans = Array.from(new Set(clause.operands), (key): Span => [key, key])
      return spans.sort(([a], [b]) => compareKeys(a, b))
    }
    const [from, to] = OPERATORS[clause.operator].span(clause.operands[0], field)
    if (compareKeys(from, low) > 0) low = from
    if (compareKeys(to, high) < 0) high = to
  }
  return [[low, high]]
}
