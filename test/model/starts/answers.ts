/** Compares a client's answers with the rows that it should have. */
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'vitest'
import { addUp, isWithin, type Query, type Row, select, type Totals } from './queries.ts'

export interface Read {
  readonly kind: 'get' | 'list' | 'count'
  readonly target: string
  readonly query: Query
}

export type Answer = Row | null | readonly Row[] | Totals

/** What a tab should show at one moment. */
export interface Expectation {
  readonly rows: ReadonlyMap<string, Row>
  /** The paths with a change under way. They may show in any state, and all others must be exact. */
  readonly changing: ReadonlySet<string>
}

export function describeRead({ kind, target, query }: Read): string {
  const { after } = query
  return `${kind} ${target} ${JSON.stringify({ ...query, after: after?.path })}`
}

/** @throws if the answer differs from the expectation */
export function assertAnswer(read: Read, answer: Answer, expectation: Expectation): void {
  const { kind, target, query } = read
  const { rows, changing } = expectation
  if (kind === 'get') {
    if (!changing.has(target))
      assertSame(read, (answer as Row | null)?.data, rows.get(target)?.data)
    return
  }
  const isSteady = ({ path }: Row) => !changing.has(path)
  const selected = select(rows.values(), target, query).filter(isSteady)
  if (kind === 'count') {
    const open = [...changing].filter((path) => isWithin(target, path)).length
    const { count, sum, groups } = answer as Totals
    const shown = groups?.map((group) => ({
      value: group.value,
      count: group.count,
      sum: group.sum,
    }))
    if (open === 0) assertSame(read, { count, sum, groups: shown }, addUp(selected, query))
    else assertSame(read, count, Math.min(Math.max(count, selected.length), selected.length + open))
    return
  }
  const found = answer as readonly Row[]
  const steady = found.filter(isSteady)
  const room = (query.limit ?? Infinity) - (found.length - steady.length)
  const expected = selected.slice(0, room)
  for (const part of ['path', 'data'] as const) {
    const take = (row: Row) => row[part]
    assertSame(read, steady.map(take), expected.map(take))
  }
}

/** `expect` prints a good difference, but would take most of a run's time. */
function assertSame(read: Read, found: unknown, expected: unknown): void {
  if (!isDeepStrictEqual(found, expected)) expect(found, describeRead(read)).toEqual(expected)
}
