import { RecordReader, type RecordWriter } from './encoding.ts'

/** The position of a record's end offset in its 32-bit slot of the page. The lower bits hold key length and a flag. */
const END_SHIFT = 12
const KEY_MASK = 0x7ff

/** Flags an index record whose key is in no older run of the LSM tree. Deleting it needs no tombstone. */
export const FRESH = 1

/** A page of index records in one typed array. A record that consists of its key only is a tombstone. */
export class Page {
  /** The contents of a slotted page: records grow from the front, and their 32-bit slots from the back. */
  readonly words: Int32Array
  count: number

  constructor(words: Int32Array, count = 0) {
    this.words = words
    this.count = count
  }

  /** The used size of the page, in 32-bit words: its records and their slots. */
  get length(): number {
    return this.start(this.count) + this.count
  }

  start(at: number): number {
    return at === 0 ? 0 : this.words[this.words.length - at]! >>> END_SHIFT
  }

  keyLength(at: number): number {
    return (this.words[this.words.length - 1 - at]! >> 1) & KEY_MASK
  }

  /** Returns a flag that is set if no older run of the LSM tree has the key of the record at index `at`. */
  freshness(at: number): number {
    return this.words[this.words.length - 1 - at]! & FRESH
  }

  isTombstone(at: number): boolean {
    return this.start(at + 1) - this.start(at) === this.keyLength(at)
  }

  reader(at: number, skipped = 0): RecordReader {
    return new RecordReader(this.words, this.start(at) + skipped)
  }

  /** Compares the key of a record with the key of a record in another page. */
  compare(at: number, other: Page, otherAt: number): number {
    return this.#compare(at, other.words, other.start(otherAt), other.keyLength(otherAt))
  }

  /** Compares the record at index `at` with a search key. Returns 0 if the search key is a prefix of the record. */
  compareTo(at: number, { words, keyLength }: RecordWriter): number {
    return this.#compare(at, words, 0, keyLength)
  }

  /** Appends a record to this index page. Returns false if the page has no room. */
  add({ words, length, keyLength }: RecordWriter, freshness: number): boolean {
    return this.#append(words, 0, length, (keyLength << 1) | freshness)
  }

  /** Appends a copy of the record at index `at` in the page `other`. Returns false if this page is full. */
  copy(other: Page, at: number, freshness: number): boolean {
    const start = other.start(at)
    const flags = (other.keyLength(at) << 1) | freshness
    return this.#append(other.words, start, other.start(at + 1) - start, flags)
  }

  /** Copies this page into `target`, without the free space between its records and their slots. */
  packInto(target: Int32Array, offset: number): void {
    const { words, count } = this
    target.set(words.subarray(0, this.start(count)), offset)
    target.set(words.subarray(words.length - count), offset + this.start(count))
  }

  /** Compares the key of record number `at` with a search key: `length` words of `key`, starting at `from`. */
  #compare(at: number, key: Int32Array, from: number, length: number): number {
    const { words } = this
    const start = this.start(at)
    for (let n = 0; n < length; n++) {
      const own = words[start + n]!
      const other = key[from + n]!
      if (own !== other) return own >>> 0 < other >>> 0 ? -1 : 1
    }
    return 0
  }

  #append(source: Int32Array, from: number, length: number, flags: number): boolean {
    const { words, count } = this
    const start = this.start(count)
    if (start + length + count >= words.length) return false
    for (let n = 0; n < length; n++) words[start + n] = source[from + n]!
    words[words.length - 1 - count] = ((start + length) << END_SHIFT) | flags
    this.count++
    return true
  }
}
