import { Groups } from './groups.ts'
import type { Fields } from './key.ts'
import type { Count, CountQuery, Source, Total } from './options.ts'
import { assertField, type Refuse } from './query.ts'

/** Aggregates entries for a count query: their number and a sum, optionally by group. */
export class Tally {
  readonly #options: CountQuery
  readonly #refuse: Refuse
  readonly #all = new Sum()
  readonly #groups: Groups<Sum> | undefined

  constructor(options: CountQuery, refuse: Refuse) {
    const { groupBy } = options
    if (groupBy !== undefined) this.#groups = new Groups(groupBy, () => new Sum(), refuse)
    assertField('sum', options.sum, refuse)
    this.#options = options
    this.#refuse = refuse
  }

  add(fields: Fields): void {
    const { sum } = this.#options
    const key = sum === undefined ? 0 : fields(sum)
    const amount = typeof key === 'number' || typeof key === 'bigint' ? Number(key) : 0
    this.#all.add(amount)
    this.#groups?.add(fields, amount)
  }

  result(source: Source, hints: readonly string[] = []): Count {
    const total = { ...this.#total(this.#all), ...(hints.length > 0 && { hints }) }
    if (this.#groups === undefined) return { ...total, source }
    const groups = this.#groups.sorted().map(([key, sum]) => ({ ...key, ...this.#total(sum) }))
    return { ...total, groups, source }
  }

  #total({ count, rounded, error }: Sum): Total {
    if (this.#options.sum === undefined) return { count }
    if (Number.isFinite(rounded)) return { count, sum: rounded + error }
    return this.#refuse('sum', this.#options.sum, 'it is too large for a number')
  }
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
