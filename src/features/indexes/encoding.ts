import { COMPOSITE, type Key, keyOfJson } from '../../core/query/key.ts'

// Encodes keys as unsigned 32-bit words that sort as `compareKeys` does. No encoding is a prefix of another, so a
// sequence of keys sorts by its first key, then by its second. After: the tuple layer of FoundationDB.

/** The type tags that start each index key, in sort order. The bigint tags are for integers beyond ±2^53. */
const MISSING = 0
const NULL = 1
const FALSE = 2
const TRUE = 3
const NEGATIVE_INFINITY = 4
const NEGATIVE_BIGINT = 5
const NUMBER = 6
const BIGINT = 7
const INFINITY = 8
const TEXT = 9
const OBJECT = 10

/** The values that are encoded by their type tag alone. */
const TAGS = new Map<Key, number>([
  [undefined, MISSING],
  [null, NULL],
  [false, FALSE],
  [true, TRUE],
  [-Infinity, NEGATIVE_INFINITY],
  [Infinity, INFINITY],
  [COMPOSITE, OBJECT],
])
const CONSTANTS = new Map<number, Key>([...TAGS].map(([key, tag]) => [tag, key]))

/** The escape byte in an encoded string. It precedes each UTF-16 code unit that is too large for one byte. */
const WIDE = 255

const SIGN_BIT = 1 << 31

/** A scratch buffer for converting a float or a 64-bit integer to and from two 32-bit words. */
const pair = new DataView(new ArrayBuffer(8))

/** Encodes an index record as 32-bit words in a reused buffer. The encoding preserves the sort order of keys. */
export class RecordWriter {
  words = new Int32Array(64)
  length = 0
  /** The number of 32-bit words in the key of the record being encoded. The remaining words hold its value. */
  keyLength = 0

  reset(): this {
    this.length = 0
    return this
  }

  /** Ends the key of the index record being encoded. Anything appended afterwards forms the record's value. */
  endKey(): this {
    this.keyLength = this.length
    return this
  }

  key(key: Key): this {
    if (typeof key === 'string') return this.#text(key)
    if (typeof key === 'bigint') return this.#bigint(key)
    if (!Number.isFinite(key)) return this.#word(TAGS.get(key)! << 24)
    // Adding 0 turns -0 into 0.
    pair.setFloat64(0, (key as number) + 0)
    flipFloat((key as number) < 0)
    return this.#word(NUMBER << 24).#pair()
  }

  time(nanoseconds: bigint): this {
    pair.setBigInt64(0, nanoseconds)
    return this.#pair()
  }

  #text(text: string): this {
    const words = this.#reserve(text.length + 1)
    let at = this.length
    let word = TEXT
    let bytes = 1
    for (let n = 0; n < text.length; n++) {
      const unit = text.charCodeAt(n)
      const code = unit + 1 < WIDE ? unit + 1 : (WIDE << 16) | unit
      for (let shift = code < WIDE ? 0 : 16; shift >= 0; shift -= 8) {
        word = (word << 8) | ((code >> shift) & 255)
        if (++bytes < 4) continue
        words[at++] = word
        word = bytes = 0
      }
    }
    words[at] = word << (8 * (4 - bytes))
    this.length = at + 1
    return this
  }

  /** Encodes a big integer so that it sorts by value: first its number of hex digits, then the digits. */
  #bigint(key: bigint): this {
    // The cursor of a program may hold a small integer as a bigint.
    const stored = keyOfJson(`${key}`)
    if (typeof stored !== 'bigint') return this.key(stored)
    const { length } = (key < 0n ? -key : key).toString(16)
    const head = key < 0n ? (NEGATIVE_BIGINT << 24) | (0xffff - length) : (BIGINT << 24) | length
    const digits = BigInt.asUintN(4 * length, key).toString(16)
    return this.#word(head).#text(digits.padStart(length, '0'))
  }

  #pair(): this {
    return this.#word(pair.getInt32(0)).#word(pair.getInt32(4))
  }

  #word(word: number): this {
    this.#reserve(1)[this.length++] = word
    return this
  }

  #reserve(count: number): Int32Array {
    if (this.length + count <= this.words.length) return this.words
    const larger = new Int32Array(2 * (this.length + count))
    larger.set(this.words)
    return (this.words = larger)
  }
}

/** Reads the parts of a record in the order in which a {@link RecordWriter} wrote them. */
export class RecordReader {
  readonly #words: Int32Array
  #at: number

  constructor(words: Int32Array, at: number) {
    this.#words = words
    this.#at = at
  }

  key(): Key {
    const tag = this.#words[this.#at]! >>> 24
    if (tag === TEXT) return this.text()
    this.#at++
    if (tag === NUMBER) {
      this.#pair()
      flipFloat(pair.getInt32(0) >= 0)
      return pair.getFloat64(0)
    }
    if (tag !== BIGINT && tag !== NEGATIVE_BIGINT) return CONSTANTS.get(tag)
    const digits = this.text()
    return BigInt(`0x${digits}`) - (tag === BIGINT ? 0n : 16n ** BigInt(digits.length))
  }

  /** Decodes the next index value as a string. The caller must know that the value is a string. */
  text(): string {
    const words = this.#words
    const units: number[] = []
    let at = 4 * this.#at + 1
    for (let byte = byteAt(words, at); byte > 0; byte = byteAt(words, ++at)) {
      units.push(byte === WIDE ? (byteAt(words, ++at) << 8) | byteAt(words, ++at) : byte - 1)
    }
    this.#at = (at >> 2) + 1
    return String.fromCharCode(...units)
  }

  time(): bigint {
    this.#pair()
    return pair.getBigInt64(0)
  }

  #pair(): void {
    pair.setInt32(0, this.#words[this.#at++]!)
    pair.setInt32(4, this.#words[this.#at++]!)
  }
}

function byteAt(words: Int32Array, at: number): number {
  return (words[at >> 2]! >>> (24 - 8 * (at & 3))) & 255
}

/** Converts the float in the scratch buffer to or from a form whose bits sort by value. */
function flipFloat(isNegative: boolean): void {
  pair.setInt32(0, pair.getInt32(0) ^ (isNegative ? -1 : SIGN_BIT))
  if (isNegative) pair.setInt32(4, ~pair.getInt32(4))
}
