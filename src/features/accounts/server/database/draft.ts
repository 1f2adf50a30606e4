import type { Where } from 'better-auth'
import type { Caller } from './caller.ts'
import type { Row, RowChange, Tables } from './tables.ts'

export interface Condition extends Omit<Where, 'value'> {
  readonly value: unknown
}

type Test = (stored: unknown, given: unknown) => boolean

/** As in SQL, null is neither less nor greater than anything. Numbers compare by the same operators as texts. */
const ordered =
  (test: (a: string, b: string) => boolean): Test =>
  (a, b) =>
    a !== null && b !== null && test(a as string, b as string)

const OPERATORS: Record<NonNullable<Where['operator']>, Test> = {
  eq: (a, b) => a === b,
  ne: (a, b) => a !== b,
  in: (a, b) => [b].flat().includes(a),
  not_in: (a, b) => ![b].flat().includes(a),
  lt: ordered((a, b) => a < b),
  lte: ordered((a, b) => a <= b),
  gt: ordered((a, b) => a > b),
  gte: ordered((a, b) => a >= b),
  contains: (a, b) => typeof a === 'string' && a.includes(b as string),
  starts_with: (a, b) => typeof a === 'string' && a.startsWith(b as string),
  ends_with: (a, b) => typeof a === 'string' && a.endsWith(b as string),
}

function folded(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(folded)
  return typeof value === 'string' ? value.toLowerCase() : value
}

function meets(row: Row, { field, operator = 'eq', value, mode }: Condition): boolean {
  const [test, stored] = [OPERATORS[operator], row[field] ?? null]
  return mode === 'insensitive' ? test(folded(stored), folded(value)) : test(stored, value)
}

interface Staged extends RowChange {
  readonly id: string
  readonly isValid: () => boolean
}

/** The uncommitted changes of one transaction. Its reads see them on top of the committed rows. */
export class Draft {
  /** The sender of the request that makes the changes. */
  readonly caller: Caller | undefined
  readonly #tables: Tables
  readonly #staged = new Map<string, Map<string, Staged>>()

  constructor(tables: Tables, caller?: Caller) {
    this.caller = caller
    this.#tables = tables
  }

  get changes(): Staged[] {
    return [...this.#staged.values()].flatMap((rows) => [...rows.values()])
  }

  /** False if another commit has changed one of the same rows, or has made a change invalid. */
  get isCurrent(): boolean {
    return this.changes.every(
      ({ model, id, before, isValid }) => this.#tables.get(model, id) === before && isValid(),
    )
  }

  having(model: string, field: string, value: unknown): Row[] {
    return this.find(model, [{ field, value }])
  }

  /** Returns the rows that meet all `AND` conditions, and one of the `OR` conditions if there are any. */
  find(model: string, where: readonly Condition[]): Row[] {
    const all = where.filter(({ connector }) => connector !== 'OR')
    const any = where.filter(({ connector }) => connector === 'OR')
    const own = this.#staged.get(model)
    return this.#candidates(model, all)
      .filter(({ id }) => !own?.has(id))
      .concat([...(own?.values() ?? [])].flatMap(({ after }) => after ?? []))
      .filter((row) => all.every((condition) => meets(row, condition)))
      .filter((row) => any.length === 0 || any.some((condition) => meets(row, condition)))
  }

  /**
   * Stages a row, or its deletion.
   * @param isValid must hold within the commit, or the transaction is repeated
   */
  put(model: string, id: string, after: Row | undefined, isValid = () => true): void {
    const rows = this.#staged.get(model) ?? new Map<string, Staged>()
    const { before } = rows.get(id) ?? { before: this.#tables.get(model, id) }
    this.#staged.set(model, rows.set(id, { model, id, before, after, isValid }))
  }

  /** Narrows the committed rows by the most selective index. */
  #candidates(model: string, conditions: readonly Condition[]): Row[] {
    const table = this.#tables.of(model)
    const count = (sets: ReadonlySet<Row>[]) => sets.reduce((sum, { size }) => sum + size, 0)
    const [narrowest] = conditions
      .filter(({ operator = 'eq' }) => operator === 'eq' || operator === 'in')
      .filter(({ value, mode }) => value !== null && mode !== 'insensitive')
      .map(({ field, value }) =>
        [...new Set([value].flat())].map((one) => table.having(field, one)),
      )
      .sort((a, b) => count(a) - count(b))
    return narrowest?.flatMap((rows) => [...rows]) ?? [...table.rows.values()]
  }
}
