import type { Entry } from '../../core/entry.ts'
import { fieldsOf, keysAt } from '../../core/query/fields.ts'
import type { Key } from '../../core/query/key.ts'
import { isEquality, type Query } from '../../core/query/query.ts'
import { Patterns } from '../../core/patterns.ts'
import type { View } from './view.ts'

/** A lookup table for live queries of the form `field = value` on one glob. Maps each value to its queries. */
interface Table {
  readonly pattern: string
  /** The JSON field that the queries test for equality; undefined for the queries without such a test. */
  readonly member: string | undefined
  readonly views: Map<Key, Set<View>>
}

/** Finds the live queries that an entry matches. Queries are indexed by their equality conditions, for speed. */
export class Router {
  readonly #tables = new Map<string, Table>()
  readonly #patterns = new Patterns<Table>()
  readonly #routes = new Map<
    View,
    { query?: Query | undefined; name: string; keys: readonly Key[] }
  >()

  /** Subscribes a live view to changes that may match `query`. Without a query, it gets all changes of its glob. */
  add(view: View, query: Query | undefined): void {
    const { pattern } = view
    const nameOf = (member = ''): string => `${pattern}\n${member}`
    const viewCount = (member: string, [key]: readonly Key[]): number =>
      this.#tables.get(nameOf(member))?.views.get(key)?.size ?? 0
    // Choose the most selective condition: in `{ open: true, customer: 7 }`, the value that fewer views share.
    const [clause] = (query?.clauses ?? [])
      .filter((each) => isEquality(each) && each.operands.length > 0)
      .sort((a, b) => viewCount(a.member, a.operands) - viewCount(b.member, b.operands))
    const { member, operands: keys = [undefined] } = clause ?? {}
    const name = nameOf(member)
    const table: Table = this.#tables.get(name) ?? { pattern, member, views: new Map() }
    this.#tables.set(name, table)
    this.#patterns.add(table)
    for (const key of keys)
      table.views.set(key, (table.views.get(key) ?? new Set<View>()).add(view))
    this.#routes.set(view, { query, name, keys })
  }

  delete(view: View): void {
    const route = this.#routes.get(view)
    if (route === undefined) return
    this.#routes.delete(view)
    const table = this.#tables.get(route.name)!
    const { views } = table
    for (const key of route.keys) {
      views.get(key)?.delete(view)
      if (views.get(key)?.size === 0) views.delete(key)
    }
    if (views.size > 0) return
    this.#tables.delete(route.name)
    this.#patterns.delete(table)
  }

  /** Visits the live views whose query matches the entry. Lets the caller pause after each view and each table. */
  *byEntry(entry: Entry, visitor: (view: View) => void): Iterable<void> {
    const fields = fieldsOf(entry)
    for (const { member, views } of this.#patterns.matching(entry.path)) {
      const keys = member === undefined ? [undefined] : keysAt(fields, member)
      const found =
        keys.length === 1
          ? views.get(keys[0])
          : new Set(keys.flatMap((key) => [...(views.get(key) ?? [])]))
      for (const view of found ?? []) {
        if (this.#routes.get(view)!.query?.accepts(entry, fields) !== false) visitor(view)
        yield
      }
      yield
    }
  }
}
