/** Random queries, and their answers by plain filtering and sorting. None of the product's query code takes part. */
import type { Random } from '../../../src/sim/random.ts'
import { CODES, type Data, KINDS, PRICES, TAGS, WORDS } from './app.ts'

export interface Row {
  readonly path: string
  readonly created: bigint
  readonly data: Data
}

type Value = string | number | boolean

interface Operators {
  readonly in?: Value[]
  readonly ne?: Value
  readonly gte?: number
  readonly lt?: number
  readonly has?: string
  readonly startsWith?: string
}

type Conditions = { readonly [Field in keyof Data]?: Value | Operators }

export interface Query {
  readonly where?: Conditions & { readonly $or?: Conditions[] }
  readonly search?: { readonly text: string; readonly fields: ['name'] }
  readonly readable?: true
  readonly orderBy?: string
  readonly order?: 'asc' | 'desc'
  readonly limit?: number
  readonly after?: Row
  readonly groupBy?: 'kind'
  readonly sum?: 'stock'
}

export interface Totals {
  readonly count: number
  readonly sum?: number
  readonly groups?: readonly Totals[]
  readonly value?: unknown
}

/** @param code the code of some entry */
function drawWhere(random: Random, code: string): Query['where'] {
  const price = random.below(PRICES)
  return random.pick<Query['where']>([
    { code },
    { code },
    { code: { in: [code, `c${random.below(CODES)}`, 'none'] } },
    { price },
    { price: { gte: price, lt: price + random.pick([3, 20, 70]) } },
    { price: { gte: price }, kind: random.pick(KINDS) },
    { name: { startsWith: random.pick(WORDS) } },
    { tags: { has: random.pick(TAGS) } },
    { kind: { ne: random.pick(KINDS) } },
    { stock: random.below(30) },
    { $or: [{ code }, { price }] },
  ])
}

/** Most queries are lookups and short pages, which a stored index can answer without the rest of the list. */
export function drawList(random: Random, example: Row | undefined): Query {
  const where = random.chance(0.55) ? drawWhere(random, example?.data.code ?? 'none') : undefined
  const orderBy = random.pick([undefined, 'price', 'price', 'name', 'name', 'code'])
  const order = random.pick([undefined, 'asc', 'desc'] as const)
  const limit = where && random.chance(0.5) ? undefined : random.pick([1, 3, 8, 20, 50])
  // A cursor that the client has not made must have the sorted field.
  const after = orderBy && example?.data.price && random.chance(0.25) ? example : undefined
  if (!random.chance(0.12))
    return {
      where,
      orderBy,
      order,
      limit,
      after,
    }
  return random.pick<Query>([
    { where, orderBy, order },
    { where, orderBy, order, limit: 230 },
    { where, orderBy: 'stock', order, limit },
    { where, orderBy: 'price:desc,name:asc', limit },
    { search: { text: random.pick(WORDS), fields: ['name'] }, orderBy: 'code', limit },
  ])
}

export function drawCount(random: Random, example: Row | undefined): Query {
  return {
    where: random.chance(0.6) ? drawWhere(random, example?.data.code ?? 'none') : undefined,
    groupBy: random.chance(0.4) ? 'kind' : undefined,
    sum: random.chance(0.6) ? 'stock' : undefined,
  }
}

function holds(value: unknown, condition: Value | Operators): boolean {
  if (typeof condition !== 'object') return value === condition
  const { ne, gte, lt, has, startsWith } = condition
  if (condition.in) return condition.in.includes(value as Value)
  if (ne !== undefined) return value !== ne
  if (has !== undefined) return (value as string[]).includes(has)
  if (startsWith !== undefined) return (value as string).startsWith(startsWith)
  return typeof value === 'number' && value >= gte! && value < (lt ?? Infinity)
}

function meets(data: Data, { $or, ...conditions }: NonNullable<Query['where']>): boolean {
  return (
    Object.entries(conditions).every(([field, each]) => holds(data[field as keyof Data], each)) &&
    ($or?.some((branch) => meets(data, branch)) ?? true)
  )
}

export function isWithin(glob: string, path: string): boolean {
  return path.startsWith(glob.slice(0, glob.indexOf('*')))
}

/** A missing value sorts first. */
function compareValues(a: unknown, b: unknown): number {
  if (a === b) return 0
  return a === undefined || (b !== undefined && (a as number) < (b as number)) ? -1 : 1
}

function makeComparison({ orderBy, order }: Query): (a: Row, b: Row) => number {
  const terms = (orderBy ?? '$created').split(',').map((term) => {
    const [field, direction = order ?? (orderBy ? 'asc' : 'desc')] = term.split(':')
    const read = (row: Row) => (orderBy ? row.data[field as keyof Data] : row.created)
    return { read, sign: direction === 'asc' ? 1 : -1 }
  })
  return (a, b) => {
    for (const { read, sign } of terms) {
      const difference = compareValues(read(a), read(b))
      if (difference !== 0) return sign * difference
    }
    return terms.at(-1)!.sign * compareValues(a.path, b.path)
  }
}

/** Answers a query, but without its limit. */
export function select(rows: Iterable<Row>, glob: string, query: Query): Row[] {
  const { where = {}, search, after } = query
  const compare = makeComparison(query)
  return [...rows]
    .filter(({ path, data }) => isWithin(glob, path) && meets(data, where))
    .filter(({ data }) => data.name.includes(search?.text ?? ''))
    .filter((row) => after === undefined || compare(row, after) > 0)
    .sort(compare)
}

export function addUp(rows: readonly Row[], { groupBy, sum }: Query): Totals {
  const total = (some: readonly Row[]) => ({
    count: some.length,
    sum: sum && some.reduce((all, { data }) => all + data.stock, 0),
  })
  const groups = [...Map.groupBy(rows, ({ data }) => data.kind)]
    .sort(([a], [b]) => compareValues(a, b))
    .map(([value, some]) => ({ value, ...total(some) }))
  return { ...total(rows), groups: groupBy && groups }
}
