/// <reference lib="esnext.typedarrays" />
import type { AuthorFields } from '../../author.ts'
import {
  authorFault,
  authorTuple,
  type Packable,
  readAuthor,
  readBytes,
  readCount,
  readTimestamp,
  readText,
  readTuple,
} from '../../codec.ts'
import { skerryError } from '../../errors.ts'
import { assertJson } from '../../json.ts'
import { MAX_FIELD_DEPTH } from '../rule/addition.ts'
import { amountOf, amountText, ONE } from '../rule/amount.ts'
import { lastTimestamp, type Signature, type Step, type Tally } from '../rule/tally.ts'
import { namesOf } from '../rule/tree.ts'
import type { Assignment, Timestamped } from '../rule/writes.ts'

// Encodes the parts that the formats of `Entry.members` share:
//
//   author       origin, or [start of the origin, its last 32 hex digits as bytes, [by, via]?]
//   write        [age, author, timestamp that it knew?, true for a counter reset?]
//   tally        [author, slot, serial minus last timestamp, age, amount, age, amount…]
//
// An age counts back from a timestamp. An author is written once, and then named by its number.

const HEX_END = /^(.*)([0-9a-f]{32})$/

export class FieldWriter {
  readonly authors: Packable[] = []
  readonly #numbers = new Map<string, number>()
  readonly #timestamp: bigint

  constructor(timestamp: bigint) {
    this.#timestamp = timestamp
  }

  age(timestamp: bigint): Packable {
    return short(this.#timestamp - timestamp)
  }

  author(author: Signature): number {
    const key = `${author.origin} ${author.via ?? ''} ${author.by ?? ''}`
    if (!this.#numbers.has(key))
      this.#numbers.set(key, this.authors.push(signatureTuple(author)) - 1)
    return this.#numbers.get(key)!
  }

  write(write: (Timestamped & Partial<Assignment>) | undefined): Packable {
    if (write === undefined) return null
    const { knew = 0n, isStocktake } = write
    const more = isStocktake ? [knew || 0, true] : knew ? [knew] : []
    return [this.age(write.stamp), this.author(write.author), ...more]
  }

  tally(tally: Tally): Packable {
    const tuple: Packable[] = [
      this.author(tally.author),
      tally.slot,
      short(tally.serial - lastTimestamp(tally)),
    ]
    for (const [at, amount] of tally.steps) {
      const units = amount / ONE
      const isShort = units * ONE === amount && typeof short(units) === 'number'
      tuple.push(this.age(at), isShort ? Number(units) : amountText(amount))
    }
    return tuple
  }
}

function signatureTuple(author: Signature): Packable {
  const [, start = author.origin, digits] = HEX_END.exec(author.origin) ?? []
  const names = authorTuple(author)
  if (digits === undefined && names === null) return start
  const bytes = Uint8Array.fromHex(digits ?? '')
  return names === null ? [start, bytes] : [start, bytes, names]
}

/** Converts a small bigint to a number, since a packed bigint always takes nine bytes. */
export function short(value: bigint): bigint | number {
  return BigInt.asIntN(32, value) === value ? Number(value) : value
}

/** Reads what a {@link FieldWriter} wrote. Each method throws SKERRY_CODEC_INVALID for anything else. */
export class FieldReader {
  readonly #timestamp: bigint
  readonly #authors: readonly Signature[]

  /** @param entry has the `by` and `via` for which format 4 writes `true` */
  constructor(timestamp: bigint, authors: unknown, entry: AuthorFields = {}) {
    this.#timestamp = timestamp
    this.#authors = readTuple(authors, 'authors').map((each) => readSignature(each, entry))
  }

  stamp(age: unknown): bigint {
    return checkedTimestamp(this.#timestamp - readTimestamp(age, 'age'))
  }

  author(value: unknown): Signature {
    return this.#authors[readCount(value, 'author')] ?? invalid('an author')
  }

  write(value: unknown) {
    if (value === null || value === undefined) return undefined
    const [age, author, knew = 0, isStocktake] = readTuple(value, 'write')
    const write = {
      stamp: this.stamp(age),
      author: this.author(author),
      knew: readTimestamp(knew, 'timestamp'),
    }
    return isStocktake === true ? ({ isStocktake, ...write } as const) : write
  }

  tally(field: string, value: unknown, isSummed = false): Tally {
    const [author, slot, lead, ...flat] = readTuple(value, 'tally')
    const steps: Step[] = []
    let last = -1n
    do {
      const timestamp = this.stamp(flat[2 * steps.length])
      last = timestamp > last ? timestamp : invalid('the order of steps')
      steps.push([timestamp, readAmount(flat[2 * steps.length + 1])])
    } while (2 * steps.length < flat.length)
    const serial = checkedTimestamp(last + readTimestamp(lead, 'serial'))
    return {
      field,
      author: this.author(author),
      slot: readCount(slot, 'slot'),
      serial,
      steps,
      isSummed,
    }
  }
}

function readSignature(value: unknown, entry: AuthorFields): Signature {
  const [start, bytes, names] = typeof value === 'string' ? [value] : readTuple(value, 'author')
  let origin = readText(start, 'origin')
  if (bytes !== undefined) origin += readBytes(bytes, 'origin').toHex()
  const { by, via } = names === true ? entry : readAuthor(names)
  const signature = { origin, by, via }
  return authorFault(signature) === undefined ? signature : invalid('an author')
}

export function checkedTimestamp(timestamp: bigint): bigint {
  return BigInt.asUintN(63, timestamp) === timestamp ? timestamp : invalid('an age')
}

export function readAmount(value: unknown): bigint {
  if (typeof value !== 'string') return readTimestamp(value, 'amount') * ONE
  return amountOf(value) ?? invalid('an amount')
}

export function readKey(value: unknown): string {
  const key = readText(value, 'name')
  return namesOf(key).length <= MAX_FIELD_DEPTH ? key : invalid('a name')
}

export function readJson(value: unknown): string {
  const text = readText(value, 'value')
  assertJson(text)
  return text
}

export function invalid(part: string): never {
  throw skerryError('CODEC_INVALID', `${part} in the merge metadata of an entry is not valid`)
}
