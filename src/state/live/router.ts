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
import { isGlob, literalPrefix, matches } from '../../core/path.ts'
import { Patterns } from '../../core/patterns.ts'
import type { View } from './view.ts'

/**
 * The most kinds of table, by field and by the part of the glob from its first `*`, that the views of one owner get.
 * Each entry is looked up in all its tables, so further views get all entries below that `*`.
 */
const MAX_KINDS = 64

/** The views that look for one value, by owner. Most values have one owner, and a map for each would double the memory. */
class Bucket<Owner> {
  size = 0
  readonly #firstOwner: Owner
  readonly #firstViews = new Set<View>()
  #others: Map<Owner, Set<View>> | undefined

  constructor(firstOwner: Owner) {
    this.#firstOwner = firstOwner
  }

  add(owner: Owner, view: View): void {
    let views = this.#find(owner)
    if (views === undefined) (this.#others ??= new Map()).set(owner, (views = new Set()))
    if (!views.has(view)) this.size++
    views.add(view)
  }

  delete(owner: Owner, view: View): void {
    const views = this.#find(owner)
    if (views?.delete(view)) this.size--
    if (views?.size === 0) this.#others?.delete(owner)
  }

  visit(visitor: (owner: Owner, views: ReadonlySet<View>) => void): void {
    if (this.#firstViews.size > 0) visitor(this.#firstOwner, this.#firstViews)
    for (const [owner, views] of this.#others ?? []) visitor(owner, views)
  }

  #find(owner: Owner): Set<View> | undefined {
    return owner === this.#firstOwner ? this.#firstViews : this.#others?.get(owner)
  }
}

/**
 * A lookup table for live queries with `field = value` or `field has value` on one glob. Maps each value to its
 * queries.
 */
interface Table<Owner> {
  readonly pattern: string
  /** A condition of the kind that the queries have; undefined for the queries without such a condition. */
  readonly clause: Clause | undefined
  readonly buckets: Map<Key, Bucket<Owner>>
}

interface Route<Owner> {
  readonly owner: Owner
  readonly query: Query | undefined
  /** The glob and the conditions of its tables. */
  readonly pattern: string
  readonly clauses: readonly (Clause | undefined)[]
  readonly kinds: readonly string[]
}

/** Finds the live queries that an entry matches. Queries are indexed by their equality conditions, for speed. */
export class Router<Owner = void> {
  readonly #tables = new Map<string, Table<Owner>>()
  readonly #patterns = new Patterns<Table<Owner>>()
  readonly #routes = new Map<View, Route<Owner>>()
  /** For each owner, the number of views with each kind of table. */
  readonly #kinds = new Map<Owner, Map<string, number>>()

  /** Subscribes a live view to changes that may match `query`. Without a query, it gets all changes of its glob. */
  add(view: View, query: Query | undefined, owner: Owner): void {
    const route = this.#plan(view, query, owner)
    const { pattern } = route
    for (const clause of route.clauses) {
      const name = nameOf(pattern, clause)
      const table: Table<Owner> = this.#tables.get(name) ?? { pattern, clause, buckets: new Map() }
      this.#tables.set(name, table)
      this.#patterns.add(table)
      for (const key of clause?.operands ?? [undefined]) {
        const bucket = table.buckets.get(key) ?? new Bucket(owner)
        bucket.add(owner, view)
        table.buckets.set(key, bucket)
      }
    }
    this.#routes.set(view, route)
    this.#countKinds(route, 1)
  }

  /** Returns a text that is equal for views which are tested against the same entries. */
  routeOf(view: View): string {
    const { clauses = [] } = this.#routes.get(view) ?? {}
    return clauses.map((each) => [nameOf(view.pattern, each), each?.operands.map(String)]).join()
  }

  delete(view: View): void {
    const route = this.#routes.get(view)
    if (route === undefined) return
    for (const clause of route.clauses) {
      const name = nameOf(route.pattern, clause)
      const table = this.#tables.get(name)
      // An earlier branch has emptied it.
      if (table === undefined) continue
      const { buckets } = table
      for (const key of clause?.operands ?? [undefined]) {
        buckets.get(key)?.delete(route.owner, view)
        if (buckets.get(key)?.size === 0) buckets.delete(key)
      }
      if (buckets.size > 0) continue
      this.#tables.delete(name)
      this.#patterns.delete(table)
    }
    this.#routes.delete(view)
    this.#countKinds(route, -1)
  }

  /**
   * Visits the live views whose query matches the entry. Lets the caller pause after each view
   * and each table.
   */
  *byEntry(entry: Entry, visitor: (view: View) => void): Generator<void, void> {
    const fields = fieldsOf(entry)
    const candidates: ReadonlySet<View>[] = []
    yield* this.findCandidates(entry, fields, (_owner, views) => candidates.push(views))
    for (const view of new Set(candidates.flatMap((views) => [...views]))) {
      if (this.accepts(view, entry, fields)) visitor(view)
      yield
    }
  }

  /** Visits the sets of views that may match an entry. The work does not grow with the views of one owner. */
  *findCandidates(
    entry: Entry,
    fields: Fields,
    visitor: (owner: Owner, views: ReadonlySet<View>) => void,
  ): Generator<void, void> {
    for (const { clause, buckets } of this.#patterns.matching(entry.path)) {
      for (const key of new Set(keysFor(clause, fields))) buckets.get(key)?.visit(visitor)
      yield
    }
  }

  /** Tests a candidate against an entry. */
  accepts(view: View, entry: Entry, fields: Fields): boolean {
    const route = this.#routes.get(view)
    if (route === undefined) return false
    if (route.pattern !== view.pattern && !matches(view.pattern, entry.path)) return false
    const { query } = route
    return !query || (query.accepts(entry, fields) && query.permits(entry, fields))
  }

  #plan({ pattern }: View, query: Query | undefined, owner: Owner): Route<Owner> {
    const clauses = (query && this.#mostSelective(pattern, query)) ?? [undefined]
    const prefix = literalPrefix(pattern)
    const folder = isGlob(pattern) ? prefix.slice(0, prefix.lastIndexOf('/') + 1) : pattern
    const kinds = clauses.map((clause) => nameOf(pattern.slice(folder.length), clause))
    const known = this.#kinds.get(owner)
    const added = new Set(kinds.filter((kind) => !known?.has(kind)))
    if ((known?.size ?? 0) + added.size <= MAX_KINDS)
      return { owner, query, pattern, clauses, kinds }
    const wider = isGlob(pattern) ? `${folder}**` : pattern
    return { owner, query, pattern: wider, clauses: [undefined], kinds: [] }
  }

  #countKinds({ owner, kinds }: Route<Owner>, change: number): void {
    const counts = this.#kinds.get(owner) ?? new Map<string, number>()
    for (const kind of kinds) {
      const count = (counts.get(kind) ?? 0) + change
      if (count === 0) counts.delete(kind)
      else counts.set(kind, count)
    }
    if (counts.size === 0) this.#kinds.delete(owner)
    else this.#kinds.set(owner, counts)
  }

  /**
   * Chooses conditions of which every match meets one; undefined if there are none to look up. In
   * `{ open: true, customer: 7 }`, that is the one whose value fewer views share.
   */
  #mostSelective(pattern: string, { plans }: Query): Clause[] | undefined {
    const viewCount = (...clauses: Clause[]): number =>
      clauses.reduce((sum, clause) => {
        const table = this.#tables.get(nameOf(pattern, clause))
        return sum + (table?.buckets.get(clause.operands[0])?.size ?? 0)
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
