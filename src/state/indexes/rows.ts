import type { Entry } from '../../core/entry.ts'
import { keyOfMember, memberJson } from '../../core/query/fields.ts'
import {
  COMPOSITE,
  compareKeys,
  type Fields,
  type Key,
  MAX_KEY_CHARACTERS,
  PATH,
} from '../../core/query/key.ts'
import type { Clause, Place, Query } from '../../core/query/query.ts'
import { type RecordReader, RecordWriter } from './encoding.ts'
import { RecordTree } from './tree.ts'

/** Sorts above every key that is a text. */
const LAST = '\uffff'.repeat(MAX_KEY_CHARACTERS + 1)

/** The most rows that are counted to choose the most selective member. */
const MANY = 1000

/** The most candidates that are copied. More need a snapshot, which slows down the next writes. */
const FEW = 64

/** The memory for each word of a record or its offset, with the usual free room and overhead of pages. */
const BYTES_PER_WORD = 6.4

/** The most updates that are applied together. The pages of more would not stay in the processor's cache. */
export const BATCH = 32

const writer = new RecordWriter()

/** The records of one batch for one tree: each update may delete one, and add one. */
const records = Array.from({ length: 2 * BATCH }, () => new RecordWriter())

/** An entry in an index. */
export interface Row extends Place {
  /** The keys of the indexed members, by position. A walk may leave out the keys that its query does not name. */
  readonly keys: readonly Key[]
}

/** The new row of a path. */
export interface Update {
  readonly path: string
  /** Undefined if the entry is deleted. */
  readonly row: Row | undefined
}

/** A range of keys, with inclusive bounds. */
type Span = readonly [low: Key, high: Key]

/** A walk through the tree of one member. */
interface Walk {
  readonly member: string
  readonly spans: readonly Span[]
  readonly isDescending?: boolean
  readonly after?: Place | undefined
  /** True to look up the keys of the other members too. */
  readonly needsAllKeys?: boolean
}

/** A snapshot of rows: a superset of the query's result. */
export interface Candidates {
  /** Can be iterated repeatedly. */
  readonly rows: Iterable<Row>
  /** True if the rows come in the order of the query. */
  readonly isOrdered: boolean
}

/** The rows of an index, sorted by path and by each member. */
export class Rows {
  /**
   * The first tree has the records (path, created, all keys). Then each member has a tree with the records (key, path,
   * created).
   */
  readonly trees: readonly RecordTree[]
  /** For each unique member, the values that several entries have. */
  readonly duplicates: ReadonlyMap<string, Set<Key>>
  readonly #members: readonly string[]
  readonly #names: readonly (readonly string[])[]

  constructor(members: readonly string[], unique: readonly string[], trees?: RecordTree[]) {
    this.#members = members
    this.#names = members.map((member) => member.split('.'))
    this.duplicates = new Map(unique.map((member) => [member, new Set()]))
    this.trees = trees ?? [PATH, ...members].map(() => new RecordTree())
  }

  get size(): number {
    return this.trees[0]!.size
  }

  /** An estimate of the memory. */
  get bytes(): number {
    let words = 0
    for (const tree of this.trees) words += tree.words + tree.size
    return Math.round(words * BYTES_PER_WORD)
  }

  has(member: string): boolean {
    return member === PATH || this.#members.includes(member)
  }

  fieldsOf(row: Row): Fields {
    return (member) => (member === PATH ? row.path : row.keys[this.#members.indexOf(member)])
  }

  /** A read-only view of the present rows. */
  snapshot(): Rows {
    const trees = this.trees.map((tree) => tree.snapshot())
    return new Rows(this.#members, [], trees)
  }

  /**
   * Reads the indexed members of a change.
   * @param before the replaced version, if it is known
   * @returns undefined if the row stays the same, as after most overwrites
   */
  updateOf(path: string, entry: Entry | undefined, before?: Entry): Update | undefined {
    if (entry === undefined) return { path, row: undefined }
    const { created, data } = entry
    const texts = this.#names.map((names) => memberJson(data!, names))
    const isKept =
      before?.created === created &&
      this.#names.every((names, at) => memberJson(before.data!, names) === texts[at])
    return isKept ? undefined : { path, row: { path, created, keys: texts.map(keyOfMember) } }
  }

  apply(updates: readonly Update[]): void {
    for (let from = 0; from < updates.length; from += BATCH) {
      const batch = updates.slice(from, from + BATCH)
      const oldRows = this.#applyByPath(batch)
      for (let at = 0; at < this.#members.length; at++) this.#applyByMember(at, batch, oldRows)
    }
  }

  /** The paths at which the member has this value. Read them before the next change. */
  *holders(member: string, key: Key): Iterable<string> {
    for (const { path } of this.#walk({ member, spans: [[key, key]] })) yield path
  }

  /**
   * Uses the most selective member; if none is selective, the member that a page is ordered by.
   * @param wanted further members whose keys the rows must have
   */
  candidates(query: Query, wanted: readonly string[] = []): Candidates {
    const { clauses, options, limit, isDescending } = query
    const { orderBy, after } = options
    const named = clauses.map(({ member }) => member)
    const preferred = orderBy !== undefined && limit < Infinity ? [orderBy] : []
    const choices = [...new Set([...preferred, ...named])].filter((member) => this.has(member))
    const sizes = choices.map((member) =>
      choices.length > 1 ? this.#estimate(member, clauses) : 0,
    )
    const member = choices[sizes.indexOf(Math.min(...sizes))] ?? PATH
    const isOrdered = member === orderBy
    const needsAllKeys = [...choices, ...wanted].some(
      (other) => other !== member && this.#members.includes(other),
    )
    const spans = spansOf(member, clauses)
    const walk = { member, spans, needsAllKeys, ...(isOrdered && { isDescending, after }) }
    const few = take(this.#walk(walk), FEW)
    if (few.length < FEW) return { rows: few, isOrdered }
    const snapshot = this.snapshot()
    return { rows: { [Symbol.iterator]: () => snapshot.#walk(walk) }, isOrdered }
  }

  /** @returns the replaced rows, by the position of their update */
  #applyByPath(updates: readonly Update[]): (Row | undefined)[] {
    const changes = updates.map(({ path, row }, n) => {
      const record = records[n]!.reset().key(path).endKey()
      if (row === undefined) return record
      record.time(row.created)
      for (const key of row.keys) record.key(key)
      return record
    })
    const oldRows = new Array<Row | undefined>(updates.length)
    this.trees[0]!.apply(changes, (n, old) => (oldRows[n] = this.#rowIn(updates[n]!.path, old)))
    return oldRows
  }

  /** Updates the tree of the member at this position, where its key has changed. */
  #applyByMember(at: number, updates: readonly Update[], oldRows: (Row | undefined)[]): void {
    const keys: Key[] = []
    const recordOf = ({ path, keys: { [at]: key } }: Row): RecordWriter =>
      records[keys.push(key) - 1]!.reset().key(key).key(path).endKey()
    for (let n = 0; n < updates.length; n++) {
      const old = oldRows[n]
      const { row } = updates[n]!
      if (old?.created === row?.created && old?.keys[at] === row?.keys[at]) continue
      if (old !== undefined) recordOf(old)
      if (row !== undefined) recordOf(row).time(row.created)
    }
    this.trees[at + 1]!.apply(records.slice(0, keys.length))
    const member = this.#members[at]!
    const duplicates = this.duplicates.get(member)
    if (duplicates === undefined) return
    for (const key of keys.filter(isClaimable)) {
      if (take(this.holders(member, key), 2).length === 2) duplicates.add(key)
      else duplicates.delete(key)
    }
  }

  #estimate(member: string, clauses: readonly Clause[]): number {
    return take(this.#walk({ member, spans: spansOf(member, clauses) }), MANY).length
  }

  *#walk({ member, spans, isDescending = false, after, needsAllKeys }: Walk): Generator<Row> {
    const at = this.#members.indexOf(member)
    const sign = isDescending ? -1 : 1
    for (const [low, high] of isDescending ? spans.toReversed() : spans) {
      const [first, last]: Span = isDescending ? [high, low] : [low, high]
      const isResumed = after !== undefined && sign * compareKeys(after.key, first) >= 0
      writer.reset().key(isResumed ? after.key : first)
      if (isResumed && at !== -1) writer.key(after.path)
      for (const record of this.trees[at + 1]!.from(writer.endKey(), isDescending)) {
        const row = at === -1 ? this.#rowIn(record.text(), record) : memberRowIn(record, at)
        if (sign * compareKeys(at === -1 ? row.path : row.keys[at], last) > 0) break
        yield needsAllKeys && at !== -1 ? this.#rowAt(row.path) : row
      }
    }
  }

  #rowAt(path: string): Row {
    return this.#rowIn(path, this.trees[0]!.get(writer.reset().key(path).endKey())!)
  }

  /** Decodes a record of the first tree, from behind its path. */
  #rowIn(path: string, record: RecordReader): Row {
    return { path, created: record.time(), keys: this.#members.map(() => record.key()) }
  }
}

/** Decodes a record of the tree of the member at this position. */
function memberRowIn(record: RecordReader, at: number): Row {
  const keys: Key[] = []
  keys[at] = record.key()
  return { path: record.text(), created: record.time(), keys }
}

/** Only texts, numbers and booleans have to be unique. */
export function isClaimable(key: Key): boolean {
  return key !== undefined && key !== null && key !== COMPOSITE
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
