import type { AuthorFields } from '../author.ts'
import {
  authorTuple,
  authorFault,
  readAuthor,
  pack,
  type Packable,
  readBytes,
  readCount,
  readStamp,
  readText,
  readTuple,
  unpack,
} from '../codec.ts'
import { compare, type Entry, stampOf } from '../entry.ts'
import { skerryError } from '../errors.ts'
import { assertJson, joinMembers } from '../json.ts'
import { amountOf, amountText, ONE } from './amount.ts'
import { type Signature, lastStamp, type Step, type Tally, tallyKey } from './tally.ts'
import { isObject, lastWrite, type Member, valuesOf, wholeValues, type Version } from './version.ts'

// `Entry.members` holds what merging needs besides the data that readers see:
//
//   members      [authors, age of the whole write, member…]; the first author made the whole write
//   author       origin, or [start of the origin, its last 32 hex digits as bytes, [by, via]?]
//   member       [name, place in the whole write, assignment or null, value?, tally…]
//   assignment   [age, author, stamp that it knew?]
//   tally        [author, slot, serial minus last stamp, age, amount, age, amount…]
//
// An age counts back from the entry's stamp. A value is left out where the data shows it, and `true` stands for the
// entry's own `by` and `via`.

const HEX_END = /^(.*)([0-9a-f]{32})$/

/** Encodes an entry's per-field merge metadata. Equal metadata gives equal bytes. Times are relative to `stamp`. */
export function packMembers(version: Version, stamp: bigint): Uint8Array {
  const { whole, members } = version
  const last = lastWrite(version).author
  const authors: Packable[] = []
  const numbers = new Map<string, number>()
  const numberOf = (author: Signature): number => {
    const key = `${author.origin} ${author.via ?? ''} ${author.by ?? ''}`
    if (!numbers.has(key)) numbers.set(key, authors.push(signatureTuple(author, last)) - 1)
    return numbers.get(key)!
  }
  numberOf({ origin: whole.author.origin })
  const values = wholeValues(whole)
  const places = new Map<string, number>()
  let place = 0
  for (const name of values.keys()) {
    if (members.has(name)) places.set(name, place)
    place++
  }
  const tuples = Array.from(members, ([name, { assignment, tallies }]) => {
    const assigned = assignment && [short(stamp - assignment.stamp), numberOf(assignment.author)]
    if (assignment?.knew) assigned!.push(assignment.knew)
    // Escape the name, since UTF-8 can't encode a lone surrogate.
    const escaped = JSON.stringify(name).slice(1, -1)
    const tuple: Packable[] = [escaped, places.get(name) ?? null, assigned ?? null]
    if (tallies.size === 0 && isObject(whole.text)) return tuple
    tuple.push((assignment === undefined ? values.get(name) : assignment.text) ?? null)
    for (const [, tally] of [...tallies].sort(([a], [b]) => compare(a, b))) {
      tuple.push(tallyTuple(tally, numberOf(tally.author), stamp))
    }
    return tuple
  })
  return new Uint8Array(pack([authors, short(stamp - whole.stamp), ...tuples]))
}

function signatureTuple(author: Signature, last: AuthorFields): Packable {
  const { origin, by, via } = author
  const [, start = origin, digits] = HEX_END.exec(origin) ?? []
  const names = authorTuple(author)
  if (digits === undefined && names === null) return origin
  const bytes = Uint8Array.from(digits?.match(/../g) ?? [], (pair) => parseInt(pair, 16))
  if (names === null) return [start, bytes]
  return [start, bytes, (by === last.by && via === last.via) || names]
}

function tallyTuple(tally: Tally, author: number, stamp: bigint): Packable {
  const tuple: Packable[] = [author, tally.slot, short(tally.serial - lastStamp(tally))]
  for (const [at, amount] of tally.steps) {
    const units = amount / ONE
    const isShort = units * ONE === amount && typeof short(units) === 'number'
    tuple.push(short(stamp - at), isShort ? Number(units) : amountText(amount))
  }
  return tuple
}

/** Converts a small bigint to a number, since a packed bigint always takes nine bytes. */
function short(value: bigint): bigint | number {
  return BigInt.asIntN(32, value) === value ? Number(value) : value
}

/**
 * Decodes the per-member merge metadata of an entry.
 * @throws SKERRY_CODEC_INVALID, SKERRY_JSON_INVALID
 */
export function unpackMembers(entry: Entry): Version {
  // Pass a view, since the decoder adds a property to its input.
  const [authors, age, ...tuples] = readTuple(unpack(entry.members!.subarray()), 'members')
  const reader = new MemberReader(entry, authors)
  const shown = valuesOf(entry.data)
  const members = new Map<string, Member>()
  const placed = new Map<number, [name: string, value: string]>()
  for (const tuple of tuples) {
    const [escaped, place, assigned, value, ...tallies] = readTuple(tuple, 'member')
    const name = JSON.parse(readJson(`"${readText(escaped, 'name')}"`)) as string
    const kept = value === null || value === undefined ? undefined : readJson(value)
    const text = value === undefined ? shown.get(name) : kept
    members.set(name, reader.member(assigned, text, tallies))
    shown.delete(name)
    // A replaced value is not stored, so a placeholder keeps the member's position.
    if (place !== null) placed.set(readCount(place, 'place'), [name, text ?? 'null'])
  }
  const values = members.size > 0 && isObject(entry.data) ? interleaved(shown, placed) : undefined
  const text = values ? joinMembers(values) : entry.data
  const whole = { created: entry.created, stamp: reader.stamp(age), author: reader.author(0), text }
  if (values) wholeValues(whole, values)
  return { whole, members }
}

/** Restores an object's field order. `placed` maps positions to fields; the `unchanged` fields fill the gaps. */
function interleaved(
  unchanged: ReadonlyMap<string, string>,
  placed: ReadonlyMap<number, [string, string]>,
): Map<string, string> {
  const all = new Map<string, string>()
  const rest = unchanged.entries()
  for (let place = 0; place < unchanged.size + placed.size; place++) {
    const [name, value] = placed.get(place) ?? rest.next().value ?? invalid('a place')
    all.set(name, value)
  }
  return all
}

/** Decodes an entry's per-field merge metadata. Expands relative timestamps and references to the author list. */
class MemberReader {
  readonly #stamp: bigint
  readonly #authors: readonly Signature[]

  constructor(entry: Entry, authors: unknown) {
    this.#stamp = stampOf(entry)
    this.#authors = readTuple(authors, 'authors').map((each) => readSignature(each, entry))
  }

  stamp(value: unknown): bigint {
    const age = readStamp(value, 'age')
    return age >= 0n && age <= this.#stamp ? this.#stamp - age : invalid('an age')
  }

  author(value: unknown): Signature {
    return this.#authors[readCount(value, 'author')] ?? invalid('an author')
  }

  member(assigned: unknown, text: string | undefined, tuples: readonly unknown[]): Member {
    const tallies = new Map<string, Tally>()
    for (const tally of tuples.map((each) => this.#tally(each))) tallies.set(tallyKey(tally), tally)
    if (assigned === null) return tallies.size > 0 ? { tallies } : invalid('a member')
    const [age, author, knew = 0] = readTuple(assigned, 'assignment')
    const [stamp, by] = [this.stamp(age), this.author(author)]
    return { assignment: { stamp, author: by, text, knew: readStamp(knew, 'stamp') }, tallies }
  }

  #tally(value: unknown): Tally {
    const [author, slot, lead, ...flat] = readTuple(value, 'tally')
    const steps: Step[] = []
    let last = -1n
    do {
      const stamp = this.stamp(flat[2 * steps.length])
      last = stamp > last ? stamp : invalid('the order of steps')
      steps.push([stamp, readAmount(flat[2 * steps.length + 1])])
    } while (2 * steps.length < flat.length)
    const serial = last + readStamp(lead, 'serial')
    return { author: this.author(author), slot: readCount(slot, 'slot'), serial, steps }
  }
}

function readSignature(value: unknown, entry: AuthorFields): Signature {
  const [start, bytes, names] = typeof value === 'string' ? [value] : readTuple(value, 'author')
  let origin = readText(start, 'origin')
  for (const byte of bytes === undefined ? [] : readBytes(bytes, 'origin')) {
    origin += byte.toString(16).padStart(2, '0')
  }
  const { by, via } = names === true ? entry : readAuthor(names)
  const signature = { origin, by, via }
  return authorFault(signature) === undefined ? signature : invalid('an author')
}

function readAmount(value: unknown): bigint {
  if (typeof value !== 'string') return readStamp(value, 'amount') * ONE
  return amountOf(value) ?? invalid('an amount')
}

function readJson(value: unknown): string {
  const text = readText(value, 'value')
  assertJson(text)
  return text
}

function invalid(part: string): never {
  throw skerryError('CODEC_INVALID', `${part} in the members of an entry is not valid`)
}
