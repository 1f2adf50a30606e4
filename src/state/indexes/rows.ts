import type { Entry } from '../../core/entry.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import {
  COMPOSITE,
  compareKeys,
  type Fields,
  type Key,
  MAX_KEY_CHARACTERS,
  PATH,
} from '../../core/query/key.ts'
import type { Clause, Place, Query } from '../../core/query/query.ts'
import { BTree } from '../../core/tree.ts'

/** Sorts above every path, and every key that is a text. */
const LAST = '\uffff'.repeat(MAX_KEY_CHARACTERS + 1)

/** Rows are counted up to this number to choose between two members. */
const MANY = 1000

/** The most candidates that are copied. More need a clone of their tree, which slows down the next writes. */
const FEW = 64

const NO_KEYS: readonly Key[] = []

/** The memory of a row and of each of its keys, besides their characters. */
const ROW_BYTES = 120
const KEY_BYTES = 50

/** An entry in an index: its place, and a key for each indexed member. */
export interface Row extends Place {
  /** Most indexes have one member. Without a list for it, a row is smaller and faster to compare. */
  readonly first: Key
  readonly others: readonly Key[]
}

/** Keys from one to another, both included. */
type Span = readonly [low: Key, high: Key]

/** A snapshot of rows: a superset of the query's result. */
export interface Candidates {
  /** Can be iterated repeatedly. */
  readonly rows: Iterable<Row>
  /** True if they come in the order of the query. */
  readonly isOrdered: boolean
}

/** The rows of an index, sorted by path and by each member. */
export class Rows {
  /** An estimate of their memory. */
  bytes = 0
  readonly #members: readonly string[]
  readonly #byPath = new BTree<Row, Row>(undefined, byPath)
  readonly #byMember: BTree<Row, undefined>[]

  constructor(members: readonly string[]) {
    this.#members = members
    this.#byMember = members.map(
      (_, at) =>
        new BTree<Row, undefined>(
          undefined,
          (a, b) => compareKeys(keyIn(a, at), keyIn(b, at)) || byPath(a, b),
        ),
    )
  }

  get size(): number {
    return this.#byPath.size
  }

  has(member: string): boolean {
    return member === PATH || this.#members.includes(member)
  }

  fieldsOf(row: Row): Fields {
    return (member) => (member === PATH ? row.path : keyIn(row, this.#members.indexOf(member)))
  }

  /**
   * Applies a change of a path.
   * @returns the removed and added rows
   */
  set(path: string, entry: Entry | undefined): Row[] {
    const keys = entry === undefined ? [] : this.#members.map(fieldsOf(entry))
    const row = rowOf(path, entry?.created ?? -1n, keys)
    const old = this.#byPath.get(row)
    if (old?.created === row.created && keys.every((key, at) => key === keyIn(old, at))) return []
    if (old !== undefined) {
      this.#byPath.delete(old)
      for (const tree of this.#byMember) tree.delete(old)
      this.bytes -= bytesOf(old)
    }
    if (entry === undefined) return old === undefined ? [] : [old]
    // Copy the path: a slice of a request would retain the whole request.
    row.path = old?.path ?? (JSON.parse(JSON.stringify(path)) as string)
    this.#byPath.set(row, row)
    for (const tree of this.#byMember) tree.set(row, undefined)
    this.bytes += bytesOf(row)
    return old === undefined ? [row] : [old, row]
  }

  /** The paths at which the member has this value. Read them before the next change. */
  *holders(member: string, key: Key): Iterable<string> {
    for (const { path } of this.#walk(this.#treeOf(member), member, [[key, key]])) yield path
  }

  /** Uses the most selective member; if none is selective, the member that a page is ordered by. */
  candidates({ clauses, options, limit, isDescending }: Query): Candidates {
    const { orderBy, after } = options
    const named = new Set(clauses.map(({ member }) => member))
    const preferred = orderBy !== undefined && limit < Infinity ? [orderBy] : []
    const choices = [...new Set([...preferred, ...named])].filter((member) => this.has(member))
    const sizes = choices.map((member) =>
      choices.length > 1 ? this.#estimate(member, clauses) : 0,
    )
    const member = choices[sizes.indexOf(Math.min(...sizes))] ?? PATH
    const isOrdered = member === orderBy
    const tree = this.#treeOf(member)
    const course = isOrdered ? { isDescending, after } : {}
    const spans = spansOf(member, clauses)
    const few = take(this.#walk(tree, member, spans, course), FEW)
    if (few.length < FEW) return { rows: few, isOrdered }
    const snapshot = tree.clone()
    return {
      rows: { [Symbol.iterator]: () => this.#walk(snapshot, member, spans, course) },
      isOrdered,
    }
  }

  #estimate(member: string, clauses: readonly Clause[]): number {
    return take(this.#walk(this.#treeOf(member), member, spansOf(member, clauses)), MANY).length
  }

  #treeOf(member: string): BTree<Row, unknown> {
    return (this.#byMember[this.#members.indexOf(member)] ?? this.#byPath) as BTree<Row, unknown>
  }

  *#walk(
    tree: BTree<Row, unknown>,
    member: string,
    spans: Span[],
    { isDescending = false, after }: { isDescending?: boolean; after?: Place | undefined } = {},
  ): Generator<Row> {
    const sign = isDescending ? -1 : 1
    for (const [low, high] of isDescending ? [...spans].reverse() : spans) {
      const [first, last]: Span = isDescending ? [high, low] : [low, high]
      const start =
        after !== undefined && sign * compareKeys(after.key, first) >= 0
          ? this.#bound(member, after.key, after.path)
          : this.#bound(member, first, isDescending ? LAST : '')
      for (const [row] of isDescending ? tree.entriesReversed(start) : tree.entries(start)) {
        if (sign * compareKeys(this.fieldsOf(row)(member), last) > 0) break
        yield row
      }
    }
  }

  /** A row to begin a walk at. */
  #bound(member: string, key: Key, tie: string): Row {
    const asPath = typeof key === 'string' ? key : key === COMPOSITE ? LAST : ''
    return rowOf(
      member === PATH ? asPath : tie,
      0n,
      this.#members.map(() => key),
    )
  }
}

function byPath({ path: a }: Row, { path: b }: Row): number {
  return a < b ? -1 : a === b ? 0 : 1
}

function rowOf(path: string, created: bigint, keys: readonly Key[]): Row & { path: string } {
  return { path, created, first: keys[0], others: keys.length > 1 ? keys.slice(1) : NO_KEYS }
}

function keyIn(row: Row, at: number): Key {
  return at === 0 ? row.first : row.others[at - 1]
}

function bytesOf({ path, first, others }: Row): number {
  return others.reduce(addBytes, addBytes(ROW_BYTES + path.length, first))
}

function addBytes(bytes: number, key: Key): number {
  return bytes + KEY_BYTES + (typeof key === 'string' ? key.length : 0)
}

export function take<T>(all: Iterable<T>, count: number): T[] {
  const taken: T[] = []
  for (const each of all) if (taken.push(each) === count) break
  return taken
}

/** The sorted key ranges that can satisfy the conditions on a member. */
function spansOf(member: string, clauses: readonly Clause[]): Span[] {
  let [low, high]: Span = [undefined, COMPOSITE]
  for (const clause of clauses.filter((each) => each.member === member)) {
    if (isEquality(clause))
      return [...new Set(clause.operands)].sort(compareKeys).map((key) => [key, key])
    const [from, to] = spanOf(clause)
    if (compareKeys(from, low) > 0) low = from
    if (compareKeys(to, high) < 0) high = to
  }
  return [[low, high]]
}

/** True if the operands are all the keys that meet the clause. */
export function isEquality({ operator }: Clause): boolean {
  return operator === 'eq' || operator === 'in'
}

function spanOf({ operator, operands: [key] }: Clause): Span {
  if (operator === 'exists') return key === true ? [null, COMPOSITE] : [undefined, undefined]
  if (operator === 'startsWith') return [key, (key as string) + LAST]
  const [lowest, highest] = typeof key === 'string' ? ['', LAST] : [-Infinity, Infinity]
  return operator === 'lt' || operator === 'lte' ? [lowest, key] : [key, highest]
}
