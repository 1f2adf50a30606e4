import { COMPOSITE, compareKeys, type Fields, type Key } from './key.ts'
import type { Count, CountQuery, Source, Total } from './options.ts'
import { assertField, type Refuse } from './query.ts'
import { isSetField } from './sets.ts'

const MAX_GROUPS = 10_000

/** Aggregates entries for a count query: their number and a sum, optionally by group. */
export class Tally {
  readonly #options: CountQuery
  readonly #refuse: Refuse
  readonly #all = new Sum()
  readonly #groups = new Map<Key, Sum>()

  constructor(options: CountQuery, refuse: Refuse) {
    if (!isSetField(options.groupBy)) assertField('groupBy', options.groupBy, refuse)
    assertField('sum', options.sum, refuse)
    this.#options = options
    this.#refuse = refuse
  }

  add(fields: Fields): void {
    const { groupBy, sum } = this.#options
    const key = sum === undefined ? 0 : fields(sum)
    const amount = typeof key === 'number' || typeof key === 'bigint' ? Number(key) : 0
    this.#all.add(amount)
    if (groupBy === undefined) return
    for (const value of groupsOf(fields, groupBy)) this.#addTo(value, amount)
  }

  #addTo(value: Key, amount: number): void {
    const { groupBy } = this.#options
    if (!this.#groups.has(value)) this.#groups.set(value, new Sum())
    this.#groups.get(value)!.add(amount)
    if (this.#groups.size <= MAX_GROUPS) return
    this.#refuse('groupBy', groupBy, `it has more than ${MAX_GROUPS} values; narrow it with where`)
  }

  result(source: Source, hints: readonly string[] = []): Count {
    const total = { ...this.#total(this.#all), ...(hints.length > 0 && { hints }) }
    if (this.#options.groupBy === undefined) return { ...total, source }
    const groups = [...this.#groups]
      .sort(([a], [b]) => compareKeys(a, b))
      .map(([key, sum]) => ({
        ...(key !== undefined && { value: key === COMPOSITE ? {} : key }),
        ...this.#total(sum),
      }))
    return { ...total, groups, source }
  }

  #total({ count, rounded, error }: Sum): Total {
    if (this.#options.sum === undefined) return { count }
    if (Number.isFinite(rounded)) return { count, sum: rounded + error }
    return this.#refuse('sum', this.#options.sum, 'it is too large for a number')
  }
}

/** Lists the groups that an entry counts in: one for each different element of an array, or else that of its value. */
function groupsOf(fields: Fields, field: string): Iterable<Key> {
  const key = fields(field)
  const elements = key === COMPOSITE ? fields.whole!(field).elements : undefined
  if (elements === undefined) return [key]
  return elements.size === 0 ? [undefined] : elements
}

/** A sum that compensates for rounding errors. After: Neumaier's compensated summation. */
class Sum {
  count = 0
  rounded = 0
  error = 0

  add(amount: number): void {
    const before = this.rounded
    const after = before + amount
    this.error +=
      Math.abs(before) >= Math.abs(amount) ? before - after + amount : amount - after + before
    this.rounded = after
    this.count++
  }
}
