import type { Entry } from '../../core/entry.ts'
import { fieldsOf, keysAt } from '../../core/query/fields.ts'
import { COMPOSITE, type Fields, type Key } from '../../core/query/key.ts'
import {
  type Clause,
  type Conjunction,
  isContainment,
  isEquality,
  type Query,
} from '../../core/query/query.ts'
import { Patterns } from '../../core/patterns.ts'
import type { View } from './view.ts'

/**
 * A lookup table for live queries with `field = value` or `field has value` on one glob. Maps each value to its
 * queries.
 */
interface Table {
  readonly pattern: string
  /** A condition of the kind that the queries have; undefined for the queries without such a condition. */
  readonly clause: Clause | undefined
  readonly views: Map<Key, Set<View>>
}

/** Finds the live queries that an entry matches. Queries are indexed by their equality conditions, for speed. */
export class Router {
  readonly #tables = new Map<string, Table>()
  readonly #patterns = new Patterns<Table>()
  readonly #routes = new Map<
    View,
    { query: Query | undefined; clauses: readonly (Clause | undefined)[] }
  >()

  /** Subscribes a live view to changes that may match `query`. Without a query, it gets all changes of its glob. */
  add(view: View, query: Query | undefined): void {
    const { pattern } = view
    const clauses = (query && this.#mostSelective(pattern, query)) ?? [undefined]
    for (const clause of clauses) {
      const name = nameOf(pattern, clause)
      const table: Table = this.#tables.get(name) ?? { pattern, clause, views: new Map() }
      this.#tables.set(name, table)
      this.#patterns.add(table)
      for (const key of clause?.operands ?? [undefined])
        table.views.set(key, (table.views.get(key) ?? new Set<View>()).add(view))
    }
    this.#routes.set(view, { query, clauses })
  }

  /** Returns a text that is equal for views which are tested against the same entries. */
  routeOf(view: View): string {
    const { clauses = [] } = this.#routes.get(view) ?? {}
    return clauses.map((each) => [nameOf(view.pattern, each), each?.operands.map(String)]).join()
  }

  delete(view: View): void {
    for (const clause of this.#routes.get(view)?.clauses ?? []) {
      const name = nameOf(view.pattern, clause)
      const table = this.#tables.get(name)
      // An earlier branch has emptied it.
      if (table === undefined) continue
      const { views } = table
      for (const key of clause?.operands ?? [undefined]) {
        views.get(key)?.delete(view)
        if (views.get(key)?.size === 0) views.delete(key)
      }
      if (views.size > 0) continue
      this.#tables.delete(name)
      this.#patterns.delete(table)
    }
    this.#routes.delete(view)
  }

  /**
   * Visits the live views whose query matches the entry, some of them repeatedly. Lets the caller pause after each view
   * and each table.
   */
  *byEntry(entry: Entry, visitor: (view: View) => void): Generator<void, void> {
    const fields = fieldsOf(entry)
    for (const { clause, views } of this.#patterns.matching(entry.path)) {
      const keys = keysFor(clause, fields)
      const found =
        keys.length === 1
          ? views.get(keys[0])
          : new Set(keys.flatMap((key) => [...(views.get(key) ?? [])]))
      for (const view of found ?? []) {
        const route = this.#routes.get(view)
        const { query } = route ?? {}
        const isMatch = !query || (query.accepts(entry, fields) && query.permits(entry, fields))
        if (route && isMatch) visitor(view)
        yield
      }
      yield
    }
  }

  /**
   * Chooses conditions of which every match meets one; undefined if there are none to look up. In
   * `{ open: true, customer: 7 }`, that is the one whose value fewer views share.
   */
  #mostSelective(pattern: string, { plans }: Query): Clause[] | undefined {
    const viewCount = (...clauses: Clause[]): number =>
      clauses.reduce((sum, clause) => {
        const table = this.#tables.get(nameOf(pattern, clause))
        return sum + (table?.views.get(clause.operands[0])?.size ?? 0)
      }, 0)
    const bestOf = (clauses: Conjunction): Clause | undefined =>
      clauses
        .filter((each) => (isEquality(each) || isContainment(each)) && each.operands.length > 0)
        .sort((a, b) => viewCount(a) - viewCount(b))[0]
    return plans
      .map((plan) => plan.map(bestOf))
      .filter((clauses) => clauses.every((clause) => clause !== undefined))
      .sort((a, b) => viewCount(...a) - viewCount(...b))[0]
  }
}

function nameOf(pattern: string, clause: Clause | undefined): string {
  return clause ? `${pattern}\n${isEquality(clause)} ${clause.field}` : pattern
}

/** Lists the values of an entry to look up in the table for a kind of condition. */
function keysFor(clause: Clause | undefined, fields: Fields): Key[] {
  if (clause === undefined) return [undefined]
  const { field } = clause
  if (isEquality(clause)) return keysAt(fields, field)
  return fields(field) === COMPOSITE ? [...(fields.whole!(field).elements ?? [])] : []
}
