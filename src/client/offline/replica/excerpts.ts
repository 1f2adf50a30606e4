import { matches } from '../../../core/path.ts'
import { fieldsOf } from '../../../core/query/fields.ts'
import { Hints } from '../../../core/query/hints.ts'
import { compareKeys, type Key } from '../../../core/query/key.ts'
import { patternOf } from '../../../core/query/target.ts'
import type { Translator } from '../../../core/merge/migration/translation.ts'
import type { Answers } from './answers.ts'
import type { Loader } from './loader.ts'
import type { Screen } from './screen.ts'
import type { Selector } from './selector.ts'
import type { Reading } from './snapshot.ts'
import type { Bounds } from './stored-index.ts'
import { candidatesIn, MAX_CANDIDATES, openIndex, searchableFields } from './stored-search.ts'
import type { TableStore } from './table-store.ts'
import type { EntryTable, TableListener } from './table.ts'
import type { Version } from './version.ts'

/** The most entries that a query searches without an index in memory. */
const MAX_PATHS = 2000

/** The few entries of a glob among which a query finds its answer, so that the others can stay on the disk. */
export class Excerpt {
  /** The candidates of a stored index, and the entries that have changed since it was written. */
  readonly paths = new Set<string>()
  /** The sort field, and its value in the first entry that was left on the disk. Undefined if none could match. */
  next: { field: string; key: Key } | undefined
  /** The bounds of the stored index of each field of the query that has one. */
  bounds: ReadonlyMap<string, readonly Bounds[]> = new Map()
  readonly #selector: Selector
  readonly #glob: string

  constructor(selector: Selector) {
    this.#selector = selector
    this.#glob = patternOf(selector.target)
  }

  /** Adds those of the paths that lie in the glob. Returns false once the excerpt is too large to be searched. */
  add(paths: Iterable<string>): boolean {
    for (const path of paths)
      if (this.paths.size <= MAX_PATHS && matches(this.#glob, path)) this.paths.add(path)
    return this.paths.size <= MAX_PATHS
  }

  /** True if no entry on the disk belongs into this answer: the page is full, and they all sort after it. */
  isFinal(found: readonly Version[]): boolean {
    if (this.next === undefined) return true
    const { limit, isDescending } = this.#selector.query
    const last = found[limit - 1]
    const order = last ? compareKeys(fieldsOf(last)(this.next.field), this.next.key) : 0
    return isDescending ? order > 0 : order < 0
  }

  /** Like {@link Answers.hints}, with the bounds of the stored runs as examples. Undefined if those can't tell. */
  findHints(found: readonly Version[]): string[] | undefined {
    const { query } = this.#selector
    const hints = new Hints(query)
    for (const version of found) hints.see(fieldsOf(version))
    if (found.length > 0 && hints.texts().length === 0) return []
    const examples = new Map<string, Key[]>()
    for (const field of query.members) {
      const keys = (this.bounds.get(field) ?? []).flatMap(([first, , last]): Key[] => [first, last])
      // Bounds represent only a field whose values, if present, have one simple type.
      const types = new Set(keys.filter((key) => key !== undefined).map((key) => typeof key))
      if (types.size !== 1 || types.has('symbol')) return undefined
      examples.set(field, keys)
    }
    hints.sample((field) => examples.get(field)!)
    return hints.texts()
  }
}

/** Loads the excerpts of queries by the stored indexes. */
export class Excerpts {
  readonly #table: EntryTable
  readonly #loader: Loader
  readonly #screen: Screen
  readonly #answers: Answers
  readonly #translator: Translator | undefined

  constructor(
    table: EntryTable,
    { loader, screen }: TableStore,
    answers: Answers,
    translator?: Translator,
  ) {
    this.#table = table
    this.#loader = loader
    this.#screen = screen
    this.#answers = answers
    this.#translator = translator
  }

  /**
   * Loads an excerpt that has the whole answer, and passes both to `use` before anything can change.
   * Resolves to undefined if no stored index leads to one.
   * @throws SKERRY_STORAGE_FAILED
   */
  async load<T>(
    selector: Selector,
    use: (excerpt: Excerpt, found: readonly Version[]) => T,
  ): Promise<T | undefined> {
    const { target, query } = selector
    const { listeners } = this.#table
    // Stored indexes have the values from before a migration.
    if (query.members.some((field) => this.#translator?.mayChange(patternOf(target), field)))
      return undefined
    const excerpt = new Excerpt(selector)
    // What is loaded meanwhile may be newer than the index that was read.
    const listener: TableListener = {
      version: (path) => this.#loader.isShared && excerpt.add([path]),
      coverage: () => undefined,
    }
    listeners.push(listener)
    try {
      for (const field of searchableFields(query)) {
        if (!this.#mayServe(selector, excerpt)) return undefined
        const read = await this.#loader.lookUp((reading) => search(reading, selector, field))
        if (read === undefined) continue
        const { items, bounds } = read
        for (let { paths } = read; ;) {
          excerpt.add(paths)
          if (!this.#mayServe(selector, excerpt)) return undefined
          const next = items[paths.length]
          excerpt.next = next && { field, key: next[0] }
          excerpt.bounds = bounds
          const { versions } = this.#table.among(excerpt.paths, () => this.#answers.find(selector))
          if (excerpt.isFinal(versions)) {
            this.#screen.add(paths)
            return use(excerpt, versions)
          }
          if (paths.length === MAX_CANDIDATES) break
          const count = Math.min(2 * paths.length + 1, MAX_CANDIDATES)
          paths = items.slice(0, count).map(([, path]) => path)
          await this.#loader.need(paths)
        }
      }
      return undefined
    } finally {
      listeners.splice(listeners.indexOf(listener), 1)
    }
  }

  #mayServe(selector: Selector, excerpt: Excerpt): boolean {
    const { isPartial, changed } = this.#loader
    return isPartial && this.#table.hasAll(selector) && excerpt.add(changed)
  }
}

/** Reads the candidates of a query, and names the first ones to load. */
async function search(reading: Reading, selector: Selector, field: string) {
  const { query } = selector
  const candidates = await candidatesIn(reading, selector, field)
  if (candidates === undefined) return undefined
  const { items, isInOrder } = candidates
  const count = Math.min(isInOrder ? query.limit : Infinity, MAX_CANDIDATES)
  const bounds = new Map<string, readonly Bounds[]>()
  for (const member of query.members) {
    const opened = await openIndex(reading, selector, member)
    if (opened) bounds.set(member, opened.bounds)
  }
  return { items, bounds, paths: items.slice(0, count).map(([, path]) => path) }
}
