import type { Entry } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { covers, matches } from '../../core/path.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import { COMPOSITE, type Fields, type Key, PATH } from '../../core/query/key.ts'
import { isNested } from '../../core/query/field-name.ts'
import { OPERATORS } from '../../core/query/operators.ts'
import type { Position, Query } from '../../core/query/query.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { SecondaryIndexes } from '../../state/indexes.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import { candidatesOf, matchingRows, placesByText, placesOf } from './candidates.ts'
import { Index, type IndexContext, type IndexStatus } from './index.ts'
import { fitInto } from './memory.ts'
import { Moment } from './moment.ts'
import { UniqueFields } from './uniqueness.ts'

export interface IndexOptions extends IndexContext {
  /** The fields to index, by glob. Default none. */
  readonly index?: Readonly<Record<string, readonly string[]>>
  /** The fields to index for full-text search, by glob. Default none. */
  readonly textIndex?: Readonly<Record<string, readonly string[]>>
  /** Unique constraints: maps a glob to the JSON fields that must be unique. Each gets an index. Default none. */
  readonly unique?: Readonly<Record<string, readonly string[]>>
  /** The memory limit of all indexes together, by estimate. Default: no limit. */
  readonly maxBytes?: number
}

/**
 * The secondary indexes of a store, one for each configured glob. Create them before the `State`, so that they see each
 * commit before subscribers do. A subscriber may then query them.
 */
export class Indexes implements SecondaryIndexes {
  readonly uniqueness: UniqueFields | undefined
  readonly #all: readonly Index[]
  readonly #store: EntryStore
  readonly #env: Env

  constructor(options: IndexOptions) {
    const { store, env, snapshots, index = {}, unique = {}, maxBytes = Infinity } = options
    this.#store = store
    this.#env = env
    const grown = () => fitInto(maxBytes, this.#all)
    const [indexed, uniques] = [new Map(Object.entries(index)), new Map(Object.entries(unique))]
    const byValue = Object.keys({ ...index, ...unique }).map((pattern) => {
      const unique = uniques.get(pattern) ?? []
      const named = new Set([...(indexed.get(pattern) ?? []), ...unique])
      const members = [...named].filter((field) => field !== PATH)
      return new Index({ pattern, members, unique }, options, grown)
    })
    const unsaved = { store, env }
    const byText = Object.entries(options.textIndex ?? {})
      .filter(([, members]) => members.length > 0)
      .map(
        ([pattern, members]) =>
          new Index({ pattern, members, unique: [], text: true }, unsaved, grown),
      )
    this.#all = [...byValue, ...byText]
    if (this.#all.length > 0) {
      store.watch((commit) => this.#all.forEach((each) => each.follow(commit)))
    }
    const withUnique = this.#all.filter(({ definition }) => definition.unique.length > 0)
    if (withUnique.length > 0) this.uniqueness = new UniqueFields(store, withUnique)
    snapshots?.files.keepOnly(byValue.map(({ snapshot }) => snapshot!.name)).catch(snapshots.failed)
  }

  /** Saves a final snapshot of each index before shutdown. Later commits still update the indexes in memory. */
  async save(): Promise<void> {
    for (const { snapshot } of this.#all) snapshot?.close()
    for (const { snapshot } of this.#all) await snapshot?.finish()
  }

  status(): IndexStatus[] {
    return this.#all.map((index) => index.status())
  }

  serves(glob: string, query: Query): boolean {
    return (this.#forSearch(glob, query) ?? this.#selective(glob, query)) !== undefined
  }

  examples(glob: string, field: string): Key[] {
    const index = this.#best(glob, [field])
    return index?.isUsable ? index.rows.examples(field, (path) => matches(glob, path)) : []
  }

  searchedExamples(glob: string, field: string): Key[] {
    const index = this.#covering(glob).find(
      ({ isUsable, words }) => isUsable && words?.fields.includes(field),
    )
    return index?.words!.examples(field, (path) => matches(glob, path)) ?? []
  }

  async select(
    glob: string,
    query: Query,
    selection: { readonly last: Position | undefined },
    visitor: (entry: Entry) => void,
  ): Promise<boolean> {
    const index = this.#selective(glob, query)
    const text = this.#forSearch(glob, query)
    const isTextCurrent = text && (await text.isCurrent())
    const rows = index && (await index.isCurrent()) ? index.rows : undefined
    const found =
      isTextCurrent && text.isUsable
        ? placesByText(glob, query, text, rows)
        : rows && placesOf(glob, query, rows)
    if (found === undefined) return false
    const isDone = (next: Position): boolean => {
      const { last } = selection
      return found.isOrdered && last !== undefined && query.compare(next, last) > 0
    }
    return this.#read(glob, found.places, visitor, isDone)
  }

  /** Visits the entries that may match a query. Reads no entry if one index has all fields that are needed. */
  async each(
    glob: string,
    query: Query,
    fieldNames: readonly string[],
    visitor: (place: Position, fields: Fields) => void,
  ): Promise<boolean> {
    if (query.search)
      return this.select(glob, query, { last: undefined }, (entry) =>
        visitor(entry, fieldsOf(entry)),
      )
    const needed = [...fieldNames, ...query.allClauses.map(({ field }) => field)]
    const best = this.#best(glob, needed)
    const selective = this.#selective(glob, query)
    await selective?.built(false)
    // Reading the candidates is faster than waiting for the check of an index.
    const readsFirst = best?.state === 'checking' && selective !== undefined
    const readsWhole = query.allClauses.some(({ operator }) => OPERATORS[operator].readsWhole)
    const isCovered = !readsFirst && !readsWhole && needed.every((field) => best?.rows.has(field))
    const index = isCovered ? best : selective
    if (index === undefined || !(await index.isCurrent(isCovered))) return false
    const { rows } = index
    // The index may have dropped fields during the wait.
    if (isCovered && !needed.every((field) => rows.has(field))) return false
    const found = matchingRows(glob, query, rows, candidatesOf(glob, query, rows, fieldNames).rows)
    if (!isCovered) return this.#read(glob, found, (entry) => visitor(entry, fieldsOf(entry)))
    // A row lacks the values inside arrays, and can't tell if a missing field is retired. Such an entry is read.
    const ofPermissions = query.options.anyOf?.flatMap((scope) => scope.members) ?? []
    const inner = [...fieldNames, ...needed.filter(isNested), ...ofPermissions]
    function* unread(): Generator<Position | undefined> {
      for (const row of found) {
        const fields = row && rows.fieldsOf(row)
        const needsEntry =
          fields &&
          (inner.some((field) => fields(field) === COMPOSITE) ||
            ofPermissions.some((field) => fields(field) === undefined))
        if (fields && !needsEntry) visitor(row, fields)
        yield needsEntry ? row : undefined
      }
    }
    return this.#read(glob, unread(), (entry) => visitor(entry, fieldsOf(entry)))
  }

  /** Finds a text index with all fields of the query's search. */
  #forSearch(glob: string, { search }: Query): Index | undefined {
    return search && this.#covering(glob).find(({ words }) => words?.serves(search))
  }

  #covering(glob: string): Index[] {
    return this.#all.filter(
      ({ definition, state }) => state !== 'too-large' && covers(definition.pattern, glob),
    )
  }

  /** Finds an index for a filter field, or for one of each branch. With a limit, the sort field qualifies too. */
  #selective(glob: string, query: Query): Index | undefined {
    const { sortField } = query
    const sorted = sortField !== undefined && query.limit < Infinity ? [sortField] : []
    const index = this.#best(glob, [...query.allClauses.map(({ field }) => field), ...sorted])
    if (index === undefined) return undefined
    const { rows } = index
    return sorted.some((field) => rows.has(field)) || rows.plansOf(query).length > 0
      ? index
      : undefined
  }

  /** Picks the best index for a glob: the one that includes the most of `fields`. */
  #best(glob: string, fields: readonly string[]): Index | undefined {
    const score = ({ rows }: Index): number => fields.filter((field) => rows.has(field)).length
    return this.#covering(glob)
      .filter(({ definition }) => !definition.text)
      .sort((a, b) => score(b) - score(a) || a.rows.size - b.rows.size)[0]
  }

  /** Visits the entries of rows that were just looked up, as they are now. Resolves to false if it had to give up. */
  async #read(
    glob: string,
    places: Iterable<Position | void>,
    visitor: (entry: Entry) => void,
    isDone?: (next: Position) => boolean,
  ): Promise<boolean> {
    const moment = new Moment(this.#store, glob)
    const slice = new TimeSlice(this.#env)
    try {
      for (const place of places) {
        if (slice.isOver) await slice.next()
        if (place === undefined) continue
        if (isDone?.(place)) break
        const entry = await moment.read(place.path)
        if (moment.isLost) return false
        if (entry !== undefined) visitor(entry)
      }
      return true
    } finally {
      moment.close()
    }
  }
}
