import type { BetterAuthOptions, DBAdapter } from 'better-auth'
import { createAdapterFactory, type CustomAdapter } from 'better-auth/adapters'
import { Constraints, type DeleteTrigger, type SchemaTools } from './constraints.ts'
import type { Database } from './database.ts'
import type { Condition, Draft } from './draft.ts'
import type { Row } from './tables.ts'

type Transact = Database['transact']

interface Statement {
  readonly model: string
  readonly modelKey?: string | undefined
  readonly where?: readonly Condition[] | undefined
  readonly select?: readonly string[] | undefined
}

/** Makes Better Auth's database adapter. Outside a transaction, each call is one. */
export function adapterOn(database: Pick<Database, 'transact'>, trigger?: DeleteTrigger) {
  return (options: BetterAuthOptions): DBAdapter => {
    const adapterIn = (open?: Draft): DBAdapter => {
      const transact: Transact = async (work) => (open ? work(open) : database.transact(work))
      return createAdapterFactory({
        config: {
          ...{ adapterId: 'skerry', supportsDates: false, supportsNumericIds: false },
          transaction: !open && ((work) => transact((draft) => work(adapterIn(draft)))),
        },
        adapter: (tools) => statements(tools, new Constraints(tools, trigger), transact),
      })(options)
    }
    return adapterIn()
  }
}

function statements(
  tools: SchemaTools,
  constraints: Constraints,
  transact: Transact,
): CustomAdapter {
  const modelOf = ({ model, modelKey }: Statement) => modelKey ?? tools.getDefaultModelName(model)
  const columnOf = (asked: Statement, field: string) =>
    tools.schema[modelOf(asked)]!.fields[field]?.fieldName ?? field

  /** Copies the selected fields of a row. Its type is the caller's claim. */
  function shown<Result>(asked: Statement, row: Row | undefined): Result {
    const all = ['id', ...Object.keys(tools.schema[modelOf(asked)]!.fields)]
    const columns = (asked.select?.length ? asked.select : all).map((one) => columnOf(asked, one))
    return (
      row ? Object.fromEntries(columns.map((one) => [one, row[one] ?? null])) : null
    ) as Result
  }

  function withRows<Result>(asked: Statement, work: (rows: Row[], draft: Draft) => Result) {
    // Turns dates into the texts that rows have.
    const where = JSON.parse(JSON.stringify(asked.where ?? [])) as Condition[]
    return transact((draft) => work(draft.find(modelOf(asked), where), draft))
  }

  const update = (asked: Statement, limit: number, change: (row: Row) => unknown) =>
    withRows(asked, (rows, draft) =>
      rows.slice(0, limit).map((row) =>
        constraints.save(draft, modelOf(asked), {
          ...row,
          ...(change(row) as object),
          id: row.id,
        }),
      ),
    )

  const remove = (asked: Statement, limit: number) =>
    withRows(asked, (rows, draft) => {
      const removed = rows.slice(0, limit)
      for (const row of removed) constraints.remove(draft, modelOf(asked), row)
      return removed
    })

  return {
    create: (asked) =>
      transact((draft) =>
        shown(asked, constraints.insert(draft, modelOf(asked), asked.data as object as Row)),
      ),
    findOne: (asked) => withRows(asked, ([row]) => shown(asked, row)),
    findMany(asked) {
      const { sortBy, offset = 0, limit } = asked
      const field = columnOf(asked, sortBy?.field ?? 'createdAt')
      const sign = sortBy?.direction === 'desc' ? -1 : 1
      return withRows(asked, (rows) =>
        rows
          .sort((a, b) => sign * compareBy(field, a, b))
          .slice(offset, offset + limit)
          .map((row) => shown(asked, row)),
      )
    },
    count: (asked) => withRows(asked, (rows) => rows.length),
    async update(asked) {
      if (asked.where.length === 0) return null
      return shown(asked, (await update(asked, 1, () => asked.update))[0])
    },
    updateMany: async (asked) => (await update(asked, Infinity, () => asked.update)).length,
    async incrementOne(asked) {
      const sums = (row: Row) =>
        Object.entries(asked.increment).map(
          ([field, by]) => [field, Number(row[field] ?? 0) + by] as const,
        )
      const change = (row: Row) => ({ ...asked.set, ...Object.fromEntries(sums(row)) })
      return shown(asked, (await update(asked, 1, change))[0])
    },
    async delete(asked) {
      if (asked.where.length > 0) await remove(asked, Infinity)
    },
    deleteMany: async (asked) => (await remove(asked, Infinity)).length,
    consumeOne: async (asked) => shown(asked, (await remove(asked, 1))[0]),
  }
}

/** Orders rows by a field, with null first. */
export function compareBy(field: string, first: Row, second: Row): number {
  const [a, b] = [first[field] ?? null, second[field] ?? null]
  if (a === null || b === null) return Number(b === null) - Number(a === null)
  return Number(a > b) - Number(a < b)
}
