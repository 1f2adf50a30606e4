import { RecordReader, type RecordWriter } from './encoding.ts'

/** The number of words above which a page is split. */
const PAGE_WORDS = 512

/** Spare room in a page for the record that makes it split. */
const SPARE_WORDS = 32

/** The room of a new page, as a multiple of its records. */
const GROWTH = 3

/** The fewest records of a page that is split, so that the tree stays shallow with long records. */
const MIN_SPLIT = 4

/** The words of two cache lines, which processors load together. */
const LINE_WORDS = 32

/** A node of a B+ tree. In an inner page, each record but the first is the lower bound of the child at its position. */
export class Page {
  /** The sorted records lie at the front. The offsets of their ends lie at the back, the first offset last. */
  words: Int32Array
  count: number
  /** The words of all records. */
  used: number
  readonly children: Page[] | undefined
  /** A page may change only in the generation that made it, since snapshots may hold older pages. */
  readonly generation: number

  constructor(words: Int32Array, count: number, generation: number, children?: Page[]) {
    this.words = words
    this.count = count
    this.used = this.#start(count)
    this.generation = generation
    this.children = children
  }

  get isOverfull(): boolean {
    return this.count >= MIN_SPLIT && this.used + this.count > PAGE_WORDS
  }

  /** Reads a word of each pair of cache lines that a search or change may need. */
  touch(): number {
    const { words, used, count } = this
    let any = 0
    for (let at = words.length - count; at < words.length; at += LINE_WORDS) any |= words[at]!
    for (let at = 0; at < used; at += LINE_WORDS) any |= words[at]!
    return any
  }

  /** The number of records before the key. Records that begin with the key count only if `isInclusive`. */
  rank(
    { words: key, keyLength }: RecordWriter,
    isInclusive: boolean,
    low = this.children === undefined ? 0 : 1,
    high = this.count,
  ): number {
    const { words } = this
    while (low < high) {
      const middle = (low + high) >> 1
      const start = middle === 0 ? 0 : words[words.length - middle]!
      let n = 0
      while (n < keyLength && words[start + n] === key[n]) n++
      if (n === keyLength ? isInclusive : words[start + n]! >>> 0 < key[n]! >>> 0) low = middle + 1
      else high = middle
    }
    return low
  }

  /** True if a record of this length fits without a split. */
  hasRoom(length: number): boolean {
    return this.used + this.count + length < PAGE_WORDS
  }

  /** True if the key has this inclusive rank in an inner page. Two comparisons replace a search. */
  hasRank(key: RecordWriter, rank: number): boolean {
    return this.rank(key, true, Math.max(1, rank - 1), Math.min(this.count, rank + 1)) === rank
  }

  beginsWith(at: number, { words: key, keyLength }: RecordWriter): boolean {
    const start = this.#start(at)
    for (let n = 0; n < keyLength; n++) if (this.words[start + n] !== key[n]) return false
    return true
  }

  reader(at: number, skipped = 0): RecordReader {
    return new RecordReader(this.words, this.#start(at) + skipped)
  }

  insert(at: number, record: Int32Array, length: number): void {
    const { used, count } = this
    if (used + count + length >= this.words.length) this.words = this.#copy(0, length + 1)
    const { words } = this
    const start = this.#start(at)
    if (start < used) words.copyWithin(start + length, start, used)
    for (let n = 0; n < length; n++) words[start + n] = record[n]!
    const slot = words.length - 1 - at
    for (let n = words.length - 1 - count; n < slot; n++) words[n] = words[n + 1]! + length
    words[slot] = start + length
    this.used += length
    this.count++
  }

  copyTo(writer: RecordWriter, at: number): void {
    writer.reset().copy(this.words, this.#start(at), this.#start(at + 1))
  }

  replace(at: number, record: Int32Array, length: number): void {
    const start = this.#start(at)
    if (this.#start(at + 1) - start === length) {
      for (let n = 0; n < length; n++) this.words[start + n] = record[n]!
    } else {
      this.remove(at)
      this.insert(at, record, length)
    }
  }

  remove(at: number): void {
    const { words, used, count } = this
    const start = this.#start(at)
    const end = this.#start(at + 1)
    words.copyWithin(start, end, used)
    for (let n = words.length - 1 - at; n > words.length - count; n--) {
      words[n] = words[n - 1]! - (end - start)
    }
    this.used -= end - start
    this.count--
    // Pages are never merged, so a sparse one gives its memory back.
    if (words.length > 2 * GROWTH * (this.used + count) + SPARE_WORDS) this.words = this.#copy(0)
  }

  /** Inserts a child into an inner page. */
  adopt(at: number, child: Page): void {
    this.insert(at, child.words, child.#start(1))
    this.children!.splice(at, 0, child)
  }

  /** Copies the records from a position on into a new page. */
  tail(at: number, generation: number): Page {
    return new Page(this.#copy(at), this.count - at, generation, this.children?.slice(at))
  }

  /** Moves the records from a position on into a new page. */
  split(at: number): Page {
    const sibling = this.tail(at, this.generation)
    this.used = this.#start(at)
    this.count = at
    if (this.children !== undefined) this.children.length = at
    return sibling
  }

  #start(at: number): number {
    return at === 0 ? 0 : this.words[this.words.length - at]!
  }

  /** Copies the records from a position on into an array with room for more words. */
  #copy(from: number, more = 0): Int32Array {
    const start = this.#start(from)
    const needed = this.used - start + this.count - from + more
    const words = new Int32Array(
      Math.max(needed, Math.min(GROWTH * needed, PAGE_WORDS)) + SPARE_WORDS,
    )
    words.set(this.words.subarray(start, this.used))
    for (let at = from + 1; at <= this.count; at++) {
      words[words.length - at + from] = this.#start(at) - start
    }
    return words
  }
}
