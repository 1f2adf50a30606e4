import type { Entry } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import { matches } from '../../core/path.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import type { Fields } from '../../core/query/key.ts'
import type { Source } from '../../core/query/options.ts'
import type { Place, Query } from '../../core/query/query.ts'
import { Turns } from '../../core/turns.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Index } from '../indexes/index.ts'
import type { Indexes } from '../indexes/indexes.ts'
import type { Row, Rows } from '../indexes/rows.ts'
import type { Rules } from '../rules/rules.ts'
import { creationRangeOf } from './range.ts'
import { Selection } from './selection.ts'
import { newestFirst } from './timeline.ts'

/** The largest limit served in creation order; beyond it a full scan is faster. */
const MAX_ONE_BY_ONE = 10_000

/** Places beyond a page that are sorted in the first pass, for entries that fail a condition outside of the index. */
const SPARE_PLACES = 64

/** The number of concurrent reads from a remote store. */
const READS_AT_ONCE = 32

/** Finds the entries of a query as readers see them: by an index, in the order of creation, or by a scan. */
export class Search {
  readonly indexes: Indexes
  readonly #store: EntryStore
  readonly #env: Env
  readonly #rules: Rules

  constructor(store: EntryStore, env: Env, rules: Rules, indexes: Indexes) {
    this.#store = store
    this.#env = env
    this.#rules = rules
    this.indexes = indexes
  }

  /** Fills the selection with the first entries of the query. */
  async select(glob: string, query: Query, selection: Selection): Promise<Source> {
    const add = (entry: Entry): void => {
      const fields = fieldsOf(entry)
      if (query.accepts(entry, fields)) selection.add(query.placeOf(entry, fields), entry)
    }
    const { orderBy } = query.options
    const index = this.indexFor(glob, query)
    if (index !== undefined && (await this.indexes.isCurrent(index))) {
      const { places, isOrdered } = placesOf(glob, query, index.rows)
      // An entry may have moved since its row was read, so the row's place decides when to stop.
      const isDone = (next: Place): boolean =>
        isOrdered && selection.hasMore && query.compare(next, selection.last!) > 0
      await this.#read(places, add, isDone)
      return 'index'
    }
    const isByCreation = orderBy === undefined && query.limit <= MAX_ONE_BY_ONE
    const comparesEntries = this.#rules.reader(glob)?.comparesEntries === true
    if (isByCreation && !comparesEntries && this.#store.creations?.covers(glob) === true) {
      // Entries with equal creation times come in any order, so read all that tie with the last one.
      await this.#byCreation(
        glob,
        query,
        add,
        ({ created }) => selection.hasMore && created !== selection.last!.created,
      )
      return query.clauses.length === 0 ? 'index' : 'scan'
    }
    await this.scan(glob, add)
    return 'scan'
  }

  /** Visits these members of each matching entry. A covering index saves reading the entries. */
  async each(
    glob: string,
    query: Query,
    members: readonly string[],
    visitor: (fields: Fields) => void,
  ): Promise<Source> {
    const take = (place: Place, fields: Fields): void => {
      if (query.accepts(place, fields)) visitor(fields)
    }
    const add = (entry: Entry): void => take(entry, fieldsOf(entry))
    const needed = [...members, ...query.clauses.map(({ member }) => member)]
    const best = this.#best(glob, needed)
    const selective = this.indexFor(glob, query)
    await selective?.built(false)
    // Reading the candidates is faster than waiting for the check of an index.
    const readsFirst = best?.state === 'checking' && selective !== undefined
    const isCovered = !readsFirst && needed.every((member) => best?.rows.has(member))
    const index = isCovered ? best : selective
    if (index === undefined || !(await this.indexes.isCurrent(index, isCovered))) {
      await this.scan(glob, add)
      return 'scan'
    }
    const { rows } = index
    const found = matchingRows(glob, query, rows, rows.candidates(query, members).rows)
    if (isCovered) await this.#inTurns(found, (row) => take(row, rows.fieldsOf(row)))
    else await this.#read(found, add, () => false)
    return 'index'
  }

  /** Visits all visible entries. Only a filter that compares entries needs them all in memory. */
  async scan(pattern: string, visitor: (entry: Entry) => void): Promise<void> {
    const reader = this.#rules.reader(pattern)
    if (reader?.comparesEntries === true) {
      const { entries } = await this.#store.list(pattern)
      return new Turns(this.#env).each(await reader.all(entries.sort(newestFirst)), visitor)
    }
    const show = reader === undefined ? visitor : (entry: Entry) => reader.visit(entry, visitor)
    await this.#store.visit(pattern, show, new Turns(this.#env))
  }

  /** The index that has a member of the conditions, or the order of a page. */
  indexFor(glob: string, { clauses, options: { orderBy }, limit }: Query): Index | undefined {
    const members = clauses.map(({ member }) => member)
    if (orderBy !== undefined && limit < Infinity) members.push(orderBy)
    const index = this.#best(glob, members)
    return members.some((member) => index?.rows.has(member)) ? index : undefined
  }

  /** Chooses no index under a read filter: an index has the stored values, and the filter may show others. */
  #best(glob: string, members: readonly string[]): Index | undefined {
    return this.#rules.reader(glob) === undefined ? this.indexes.best(glob, members) : undefined
  }

  async #read(
    places: Iterable<Place | undefined>,
    visitor: (entry: Entry) => void,
    isDone: (next: Place) => boolean,
  ): Promise<void> {
    const turns = new Turns(this.#env)
    const atOnce = this.#store.readNow === undefined ? READS_AT_ONCE : 1
    const paths: string[] = []
    const read = async (): Promise<void> => {
      const reads = paths.splice(0).map((path) => this.#store.read(path).catch(skipDamaged))
      for (const entry of await Promise.all(reads)) if (entry !== undefined) visitor(entry)
    }
    for (const place of places) {
      if (turns.isOver) await turns.next()
      if (place === undefined) continue
      if (isDone(place)) break
      if (paths.push(place.path) === atOnce) await read()
    }
    await read()
  }

  async #byCreation(
    glob: string,
    query: Query,
    visitor: (entry: Entry) => void,
    isDone: (next: Place) => boolean,
  ): Promise<void> {
    const { creations, disk } = this.#store
    if (disk?.reopening) await disk.reopening
    const reader = this.#rules.reader(glob)
    const turns = new Turns(this.#env)
    for await (const entry of creations!.entries(glob, creationRangeOf(query))) {
      if (isDone(entry)) break
      if (reader === undefined) visitor(entry)
      else await reader.visit(entry, visitor)
      if (turns.isOver) await turns.next()
    }
  }

  #inTurns<T>(items: Iterable<T | undefined>, visitor: (item: T) => void): Promise<void> {
    return new Turns(this.#env).each(items, (item) => item !== undefined && visitor(item))
  }
}

/** Returns the places of the candidates. They are sorted for a page, so that only its own entries are read. */
function placesOf(glob: string, query: Query, rows: Rows) {
  const { orderBy } = query.options
  const candidates = rows.candidates(query)
  const found = () => matchingRows(glob, query, rows, candidates.rows)
  if (query.limit === Infinity || (orderBy !== undefined && !rows.has(orderBy))) {
    return { places: found(), isOrdered: false }
  }
  function* places() {
    for (const row of found()) yield row && query.placeOf(row, rows.fieldsOf(row))
  }
  return { places: candidates.isOrdered ? places() : sorted(query, places), isOrdered: true }
}

/** Sorts in passes of growing size, as far as the caller reads. Yields undefined during a pass, to allow pauses. */
function* sorted({ compare, limit, options }: Query, places: () => Iterable<Place | undefined>) {
  let { after } = options
  for (let size = 2 * limit + SPARE_PLACES; ; size *= 8) {
    const first = new Selection(compare, size)
    for (const place of places()) {
      if (place && (after === undefined || compare(place, after) > 0)) first.add(place)
      yield undefined
    }
    yield* first.places()
    if (!first.hasMore) return
    after = first.last
  }
}

/** Tests rows against the conditions on indexed members. Yields undefined for a mismatch, to allow pauses. */
function* matchingRows(glob: string, query: Query, rows: Rows, candidates: Iterable<Row>) {
  const clauses = query.clauses.filter(({ member }) => rows.has(member))
  for (const row of candidates) {
    const fields = rows.fieldsOf(row)
    const passes =
      query.isInPeriod(row) && clauses.every(({ member, holds }) => holds(fields(member)))
    yield passes && matches(glob, row.path) ? row : undefined
  }
}

/** Skips a damaged entry, as scans do. */
function skipDamaged(error: unknown): undefined {
  if (error instanceof SkerryError && error.code === 'SKERRY_ENTRY_DAMAGED') return undefined
  throw error
}
