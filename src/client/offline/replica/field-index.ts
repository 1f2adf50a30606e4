import { matches } from '../../../core/path.ts'
import { fieldsOf } from '../../../core/query/fields.ts'
import {
  COMPOSITE,
  compareKeys,
  type Key,
  keyOf,
  MAX_KEY_CHARACTERS,
  rankOf,
} from '../../../core/query/key.ts'
import { isOwnTime } from '../../../core/query/member.ts'
import { type Clause, isEquality } from '../../../core/query/query.ts'
import { collation, folded, momentOf } from '../../../core/query/texts.ts'
import type { Version } from './version.ts'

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
}

/** A run of items, without the one at `to`. */
type Span = readonly [from: number, to: number]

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
}

/** True if an index can narrow down the entries that meet the condition. */
export function isIndexable(clause: Clause): boolean {
  return clause.operator === 'contains' || isEquality(clause) || comparisonOf(clause) !== undefined
}

/** The entries of a glob, sorted by one field and then by path. It serves lookups, ranges, prefixes and sorting. */
export class FieldIndex {
  readonly #glob: string
  readonly #member: string
  readonly #isCollated: boolean
  readonly #compareKeys: (a: Key, b: Key) => number
  /** The changes since the last read: by path, the version that the items have and the current one. */
  readonly #changes = new Map<string, [Version | undefined, Version | undefined]>()
  #items: Item[] = []
  #itemsInArrays = 0

  /** @param collate the order of texts, as in a query. Such an index serves only {@link FieldIndex.walk}. */
  constructor(glob: string, member: string, versions: readonly Version[], collate?: string) {
    this.#glob = glob
    this.#member = member
    const texts = collate === undefined ? undefined : collation(collate)
    this.#isCollated = texts !== undefined
    this.#compareKeys = texts
      ? (a, b) => (typeof a === 'string' && typeof b === 'string' ? texts(a, b) : compareKeys(a, b))
      : compareKeys
    this.#merge([], versions)
  }

  get size(): number {
    return this.#items.length
  }

  replace(path: string, before: Version | undefined, after: Version | undefined): void {
    if (!matches(this.#glob, path)) return
    this.#changes.set(path, [(this.#changes.get(path) ?? [before])[0], after])
    if (this.#changes.size > this.#items.length) this.#applyChanges()
  }

  /** @param clauses conditions on this index's field */
  lookUp(clauses: readonly Clause[]): Lookup {
    this.#applyChanges()
    // Different values of one array may meet different conditions.
    const usable = this.#itemsInArrays > 0 ? clauses.slice(0, 1) : clauses
    const [spans, parts] = [this.#spansOfAll(usable), partsIn(usable)]
    const versions = (): Version[] => {
      const found: Version[] = []
      for (const [from, to] of spans)
        for (let at = from; at < to; at++)
          if (mayContain(this.#items[at]!, parts)) found.push(this.#items[at]!.version)
      return found
    }
    if (parts.length === 0)
      return { size: spans.reduce((sum, [from, to]) => sum + to - from, 0), versions }
    const found = versions()
    return { size: found.length, versions: () => found }
  }

  /**
   * Yields the entries in the order of the index, without most of those that fail the conditions.
   * @param clauses conditions on this index's field
   */
  *walk(clauses: readonly Clause[], isDescending: boolean, start?: Start): Generator<Version> {
    this.#applyChanges()
    let spans = this.#spansOfAll(this.#isCollated || this.#itemsInArrays > 0 ? [] : clauses)
    if (start) {
      const order = ({ key, version }: Item) =>
        this.#compareKeys(key, start.key) || compareKeys(version.path, start.path ?? version.path)
      const edge = this.#firstWhere((item) => (isDescending ? order(item) > 0 : order(item) >= 0))
      spans = intersection(spans, [isDescending ? [0, edge] : [edge, this.size]])
    }
    const parts = partsIn(clauses)
    for (const [from, to] of isDescending ? spans.reverse() : spans) {
      for (let step = 0; step < to - from; step++) {
        const item = this.#items[isDescending ? to - 1 - step : from + step]!
        if (!item.isInArray && (item.key === COMPOSITE || mayContain(item, parts)))
          yield item.version
      }
    }
  }

  /** Lists some values of each type that the field has, evenly spread. */
  examples(): Key[] {
    this.#applyChanges()
    const keys: Key[] = []
    for (let from = 0, to; from < this.size; from = to) {
      to = this.#spanOfType(this.#items[from]!.key)[1]
      const step = Math.ceil((to - from) / EXAMPLES)
      for (let at = from; at < to; at += step) keys.push(this.#items[at]!.key)
    }
    // The values inside arrays stand for those.
    return this.#itemsInArrays > 0 ? keys.filter((key) => key !== COMPOSITE) : keys
  }

  #spansOfAll(clauses: readonly Clause[]): Span[] {
    const all: Span[] = [[0, this.size]]
    return clauses.reduce((spans, each) => intersection(spans, this.#spansOf(each) ?? all), all)
  }

  /** Finds the items that meet a condition, in their order; undefined if the order does not tell. */
  #spansOf(clause: Clause): Span[] | undefined {
    const first = (bound: Key) => this.#firstWhere(({ key }) => compareKeys(key, bound) >= 0)
    const beyond = (bound: Key) => this.#firstWhere(({ key }) => compareKeys(key, bound) > 0)
    if (isEquality(clause))
      return [...new Set(clause.operands)].sort(compareKeys).map((key) => [first(key), beyond(key)])
    const comparison = comparisonOf(clause)
    if (comparison === undefined) return undefined
    const [operator, bound] = comparison
    if (operator === 'startsWith') {
      const isBeyond = ({ key }: Item) =>
        compareKeys(key, bound) > 0 && !(typeof key === 'string' && key.startsWith(bound as string))
      return [[first(bound), this.#firstWhere(isBeyond)]]
    }
    const [from, to] = this.#spanOfType(bound)
    const edge = operator === 'lt' || operator === 'gte' ? first(bound) : beyond(bound)
    return [operator === 'lt' || operator === 'lte' ? [from, edge] : [edge, to]]
  }

  #spanOfType(example: Key): Span {
    const rank = rankOf(example)
    return [
      this.#firstWhere(({ key }) => rankOf(key) >= rank),
      this.#firstWhere(({ key }) => rankOf(key) > rank),
    ]
  }

  /** Finds by binary search the first item for which a test holds. It must hold for all later ones too. */
  #firstWhere(holds: (item: Item) => boolean): number {
    let [low, high] = [0, this.size]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (holds(this.#items[middle]!)) high = middle
      else low = middle + 1
    }
    return low
  }

  readonly #compare = (a: Item, b: Item): number =>
    this.#compareKeys(a.key, b.key) || compareKeys(a.version.path, b.version.path)

  #applyChanges(): void {
    const changes = this.#changes
    if (changes.size > MAX_SPLICES) {
      const unchanged = this.#items.filter(({ version }) => !changes.has(version.path))
      this.#merge(
        unchanged,
        [...changes.values()].flatMap(([, after]) => after ?? []),
      )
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

  #merge(items: Item[], versions: readonly Version[]): void {
    for (const version of versions) this.#itemsOf(version, items)
    this.#items = items.sort(this.#compare)
    this.#itemsInArrays = items.reduce((sum, { isInArray }) => sum + Number(isInArray), 0)
  }

  /** Appends the items of a version to `items`, and returns these. */
  #itemsOf(version: Version | undefined, items: Item[] = []): Item[] {
    if (!version?.data) return items
    const [fields, member] = [fieldsOf(version), this.#member]
    items.push({ key: fields(member), version, isInArray: false, folded: undefined })
    const values = this.#isCollated ? undefined : fields.inArrays!(member)
    if (values === undefined) return items
    for (const key of new Set(Array.from(values, (value) => value(member))))
      if (key !== COMPOSITE) items.push({ key, version, isInArray: true, folded: undefined })
    return items
  }
}

/** Reads a condition as a comparison with one bound; undefined if it is none. */
function comparisonOf({ member, operator, operands: [bound] }: Clause) {
  if (/^([lg]te?|startsWith)$/.test(operator)) return [operator, bound] as const
  if (!isOwnTime(member) || (operator !== 'since' && operator !== 'before')) return undefined
  return [operator === 'since' ? 'gte' : 'lt', keyOf(momentOf(bound))] as const
}

function intersection(some: readonly Span[], others: readonly Span[]): Span[] {
  const spans: Span[] = []
  for (const one of some) {
    for (const other of others) {
      const [from, to] = [Math.max(one[0], other[0]), Math.min(one[1], other[1])]
      if (from < to) spans.push([from, to])
    }
  }
  return spans
}

/** Lists the folded operands of `contains`. */
function partsIn(clauses: readonly Clause[]): string[] {
  return clauses.flatMap(({ operator, operands: [part] }) =>
    operator === 'contains' ? folded(part as string) : [],
  )
}

function mayContain(item: Item, parts: readonly string[]): boolean {
  const { key } = item
  for (const part of parts) {
    if (typeof key !== 'string') return false
    // A key has only the start of a long text.
    if (key.length < MAX_KEY_CHARACTERS && !(item.folded ??= folded(key)).includes(part))
      return false
  }
  return true
}
