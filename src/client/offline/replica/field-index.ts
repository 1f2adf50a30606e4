import { firstWhere } from '../../../core/binary-search.ts'
import { valueEnd, valueStart } from '../../../core/json.ts'
import { matches } from '../../../core/path.ts'
import { fieldsOf, keysInArrays } from '../../../core/query/fields.ts'
import {
  COMPOSITE,
  compareKeys,
  type Key,
  MAX_KEY_CHARACTERS,
  type Span,
} from '../../../core/query/key.ts'
import type { Clause, Position, Query } from '../../../core/query/query.ts'
import { spansOf, TYPE_SPANS } from '../../../core/query/spans.ts'
import { collation, folded } from '../../../core/query/texts.ts'
import { sorting, STEP_ITEMS, type Steps } from '../slices.ts'
import type { Version } from './version.ts'
import { keyOfField } from '../../../core/query/whole.ts'

/** The most values of each type that stand for all in the hints of a query. */
const EXAMPLES = 20

/** The most changes that are applied one by one. More are merged in one pass. */
const MAX_SPLICES = 128

interface Item {
  readonly key: Key
  readonly version: Version
  /** True for a value inside an array. The entry itself sorts by its other item, which stands for the array. */
  readonly isInArray: boolean
  /** The key as `contains` compares it; set by the first such search. */
  folded: string | undefined
  /** The values of all sort fields; only in the index of a compound order. */
  readonly place?: Position
}

/** Adjacent items, without the one at `to`. */
type Run = readonly [from: number, to: number]

/** The entries that may meet some conditions. */
export interface Lookup {
  readonly size: number
  /** May list an entry several times. */
  versions(): Version[]
}

/** The place in an index at which a walk begins. Without a path, it includes all entries with the key. */
export interface Start {
  readonly key: Key
  readonly path?: string
  /** The whole cursor, for the index of a compound order. */
  readonly place?: Position
}

/** An order other than the default. An index with one serves only {@link FieldIndex.walk}. */
interface Order {
  /** The order of texts, as in a query. */
  readonly collate?: string | undefined
  /** A query that sorts by the index's field and further ones, which then break ties. */
  readonly compound?: Query
}

/** The entries of a glob, sorted by one field and then by path. It serves lookups, ranges, prefixes and sorting. */
export class FieldIndex {
  /** The steps that are left of the build. A read runs them at once. */
  building: Steps | undefined
  readonly compound: Query | undefined
  readonly #glob: string
  readonly #field: string
  readonly #keysOf: KeysOf
  readonly #isCollated: boolean
  readonly #compareKeys: (a: Key, b: Key) => number
  /** The changes since the last read: by path, the version that the items have and the current one. */
  readonly #changes = new Map<string, [Version | undefined, Version | undefined]>()
  #items: Item[] = []
  #itemsInArrays = 0

  constructor(glob: string, field: string, versions: readonly Version[], order: Order = {}) {
    const { collate, compound } = order
    this.compound = compound
    this.#glob = glob
    this.#field = field
    this.#keysOf = keysOfField(field)
    const texts = collate === undefined ? undefined : collation(collate)
    this.#isCollated = texts !== undefined
    this.#compareKeys = texts
      ? (a, b) => (typeof a === 'string' && typeof b === 'string' ? texts(a, b) : compareKeys(a, b))
      : compareKeys
    this.building = this.#build(versions)
  }

  get size(): number {
    while (this.building) this.building.next()
    return this.#items.length
  }

  replace(path: string, before: Version | undefined, after: Version | undefined): void {
    if (!matches(this.#glob, path)) return
    this.#changes.set(path, [(this.#changes.get(path) ?? [before])[0], after])
    if (!this.building && this.#changes.size > this.#items.length) this.#applyChanges()
  }

  /** @param clauses conditions on this index's field, without `ne` and `notIn` */
  lookUp(clauses: readonly Clause[]): Lookup {
    this.#applyChanges()
    // Different values of one array may meet different conditions.
    const usable = this.#itemsInArrays > 0 ? clauses.slice(0, 1) : clauses
    const [runs, mayMeet] = [this.#runsOf(usable), testOf(usable)]
    const versions = (): Version[] =>
      runs.flatMap((run) => this.#items.slice(...run).filter(mayMeet)).map(({ version }) => version)
    if (!usable.some(({ operator }) => operator === 'contains'))
      return { size: runs.reduce((sum, [from, to]) => sum + to - from, 0), versions }
    const found = versions()
    return { size: found.length, versions: () => found }
  }

  /**
   * Visits the entries in the order of the index until `visit` returns false. Skips most that fail the conditions.
   * @param clauses conditions on this index's field
   */
  walk(
    clauses: readonly Clause[],
    { isDescending, start }: { isDescending: boolean; start: Start | undefined },
    visit: (version: Version, key: Key) => boolean,
  ): void {
    this.#applyChanges()
    const runs = this.#runsOf(this.#isCollated || this.#itemsInArrays > 0 ? [] : clauses)
    const mayMeet = testOf(clauses)
    const order = (item: Item) =>
      start
        ? this.#compareKeys(item.key, start.key) || this.#breakTie(item, start.path, start.place)
        : 0
    const edge = this.#firstWhere((item) => (isDescending ? order(item) > 0 : order(item) >= 0))
    for (const run of isDescending ? runs.reverse() : runs) {
      const from = isDescending ? run[0] : Math.max(run[0], edge)
      const to = isDescending ? Math.min(run[1], edge) : run[1]
      for (let step = 0; step < to - from; step++) {
        const item = this.#items[isDescending ? to - 1 - step : from + step]!
        if (!item.isInArray && mayMeet(item) && !visit(item.version, item.key)) return
      }
    }
  }

  /** Lists some values of each type that the field has, evenly spread. */
  examples(): Key[] {
    this.#applyChanges()
    const keys: Key[] = []
    for (const [from, to] of TYPE_SPANS.map((span) => this.#runOf(span))) {
      const step = Math.ceil((to - from) / EXAMPLES)
      for (let at = from; at < to; at += step) keys.push(this.#items[at]!.key)
    }
    // The values inside arrays stand for those.
    return this.#itemsInArrays > 0 ? keys.filter((key) => key !== COMPOSITE) : keys
  }

  #runsOf(clauses: readonly Clause[]): Run[] {
    return spansOf(this.#field, clauses).map((span) => this.#runOf(span))
  }

  #runOf([low, high]: Span): Run {
    const from = this.#firstWhere(({ key }) => compareKeys(key, low) >= 0)
    return [
      from,
      Math.max(
        from,
        this.#firstWhere(({ key }) => compareKeys(key, high) > 0),
      ),
    ]
  }

  #firstWhere(holds: (item: Item) => boolean): number {
    return firstWhere(this.#items.length, (at) => holds(this.#items[at]!))
  }

  readonly #compare = (a: Item, b: Item): number =>
    this.#compareKeys(a.key, b.key) || this.#breakTie(a, b.version.path, b.place)

  #breakTie(item: Item, path = item.version.path, place?: Position): number {
    const { compound } = this
    if (!compound) return compareKeys(item.version.path, path)
    // A descending walk runs backwards.
    return (compound.isDescending ? -1 : 1) * compound.compare(item.place!, place!)
  }

  *#build(versions: readonly Version[]): Steps {
    try {
      const items: Item[] = []
      for (let at = 0; at < versions.length; at += STEP_ITEMS) {
        for (const version of versions.slice(at, at + STEP_ITEMS)) this.#itemsOf(version, items)
        yield
      }
      this.#setItems(yield* sorting(items, this.#compare))
    } finally {
      this.building = undefined
    }
  }

  #applyChanges(): void {
    while (this.building) this.building.next()
    const changes = this.#changes
    if (changes.size > MAX_SPLICES) {
      const items = this.#items.filter(({ version }) => !changes.has(version.path))
      for (const [, after] of changes.values()) this.#itemsOf(after, items)
      this.#setItems(items.sort(this.#compare))
    } else {
      const placeOf = (item: Item) => this.#firstWhere((each) => this.#compare(each, item) >= 0)
      for (const [before, after] of changes.values()) {
        for (const item of this.#itemsOf(before)) {
          this.#items.splice(placeOf(item), 1)
          if (item.isInArray) this.#itemsInArrays--
        }
        for (const item of this.#itemsOf(after)) {
          this.#items.splice(placeOf(item), 0, item)
          if (item.isInArray) this.#itemsInArrays++
        }
      }
    }
    changes.clear()
  }

  #setItems(items: Item[]): void {
    this.#items = items
    this.#itemsInArrays = items.reduce((sum, { isInArray }) => sum + Number(isInArray), 0)
  }

  /** Appends the items of a version to `items`, and returns these. */
  #itemsOf(version: Version | undefined, items: Item[] = []): Item[] {
    if (!version?.data) return items
    const place = this.compound?.placeOf(version, fieldsOf(version))
    let isInArray = false
    for (const key of this.#keysOf(version)) {
      const item: Item = { key, version, isInArray, folded: undefined }
      items.push(place ? Object.assign(item, { place }) : item)
      if (this.#isCollated) break
      isInArray = true
    }
    return items
  }
}

/** Lists the keys under which an index has a version: the field's value, and then the values inside arrays. */
type KeysOf = (version: Version | undefined) => Key[]

export function keysOfField(field: string): KeysOf {
  const label = /^\w+$/.test(field) && `"${field}"`
  return (version) => {
    if (!version?.data) return []
    const json = label && plainJson(version.data, label)
    if (json) return [keyOfField(json)]
    const fields = fieldsOf(version)
    const inArrays = [...(keysInArrays(fields, field) ?? [])]
    return [fields(field), ...inArrays.filter((key) => key !== COMPOSITE)]
  }
}

/**
 * Extracts a top-level field by a text search, which is several times as fast as stepping over the fields before it.
 * Undefined if the text is ambiguous: it has an escape, an earlier object, or the name twice.
 */
function plainJson(data: string, label: string): string | undefined {
  const at = data.indexOf(label)
  const end = at + label.length
  if (at === -1 || data[end] !== ':' || data.lastIndexOf('{', at) !== 0) return undefined
  if (data.includes('\\') || data.includes(label, end)) return undefined
  const from = valueStart(data, end)
  return data.slice(from, valueEnd(data, from))
}

/** Builds a test of all conditions. The test passes if an index key alone is inconclusive. */
function testOf(clauses: readonly Clause[]): (item: Item) => boolean {
  const tests = clauses.map(({ operator, operands, holds }) => {
    const part = operator === 'contains' ? folded(operands[0] as string) : undefined
    return (item: Item): boolean => {
      const { key } = item
      return part !== undefined && typeof key === 'string' && key.length < MAX_KEY_CHARACTERS
        ? (item.folded ??= folded(key)).includes(part)
        : holds(key, () => key)
    }
  })
  return tests.length === 1 ? tests[0]! : (item) => tests.every((test) => test(item))
}
