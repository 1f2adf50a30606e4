import { compare } from '../entry.ts'
import { joinMembers, jsonKind, membersIn } from '../json.ts'
import { plus } from './amount.ts'
import { above, type Signature, isLaterCopy, lastStamp, sumOf, type Tally } from './tally.ts'

// A version that merges member by member is the last whole write and the members that were changed since. It shows
// what would be there if all writes had been made in one place, in the order of their stamps.

export interface Stamped {
  readonly stamp: bigint
  readonly author: Signature
}

/** A write that overwrites an entry's whole value. If `text` is null, the write deletes the entry. */
export interface Whole extends Stamped {
  readonly created: bigint
  readonly text: string | null
}

/** A write of one member of an entry's data; an undefined `text` removes the member. */
export interface Assignment extends Stamped {
  readonly text: string | undefined
  /** The timestamp of the last write by another author that this writer had seen, or 0. Conflict detection uses it. */
  readonly knew: bigint
}

export interface Member {
  readonly assignment?: Assignment | undefined
  /** The increments of this field, as one subtotal per writer. */
  readonly tallies: ReadonlyMap<string, Tally>
}

export interface Version {
  readonly whole: Whole
  /** The JSON fields changed since the entry was last written in full, sorted by name. */
  readonly members: ReadonlyMap<string, Member>
}

export const UNCHANGED: Member = { tallies: new Map() }

/**
 * Merges two versions of an entry as a CRDT: the merge is commutative, associative and idempotent. It keeps the newest
 * whole-entry write, and the field assignments and increments that came after it. Returns `a` itself if `b` adds
 * nothing.
 */
export function join(a: Version, b: Version): Version {
  const whole = compareWholes(a.whole, b.whole) >= 0 ? a.whole : b.whole
  const members = new Map<string, Member>()
  for (const name of [...new Set([...a.members.keys(), ...b.members.keys()])].sort()) {
    const member = joinMember(whole, a.members.get(name), b.members.get(name))
    if (member.assignment !== undefined || member.tallies.size > 0) members.set(name, member)
  }
  return whole === a.whole && hasSameValues(members, a.members) ? a : { whole, members }
}

function joinMember(whole: Whole, a = UNCHANGED, b = UNCHANGED): Member {
  const newest = newestOf([a.assignment, b.assignment].filter((each) => each !== undefined))
  // A whole write wins a tie of stamps, since its own order depends on more than stamp and origin.
  const assignment = newest !== undefined && newest.stamp > whole.stamp ? newest : undefined
  const tallies = new Map<string, Tally>()
  const keep = (tally: Tally, key: string): void => {
    const rest = above(tally, (assignment ?? whole).stamp)
    const kept = tallies.get(key)
    if (rest !== undefined && (kept === undefined || isLaterCopy(rest, kept)))
      tallies.set(key, rest)
  }
  a.tallies.forEach(keep)
  b.tallies.forEach(keep)
  const isSame = assignment === a.assignment && hasSameValues(tallies, a.tallies)
  return isSame ? a : { assignment, tallies }
}

function hasSameValues<T>(a: ReadonlyMap<string, T>, b: ReadonlyMap<string, T>): boolean {
  if (a.size !== b.size) return false
  for (const key of a.keys()) if (a.get(key) !== b.get(key)) return false
  return true
}

/** Builds a version's JSON by applying field changes to its last full write. New fields come last, by name. */
export function dataOf({ whole, members }: Version): string | null {
  if (members.size === 0 || !isObject(whole.text)) return whole.text
  const values = new Map(wholeValues(whole))
  for (const [name, { assignment, tallies }] of members) {
    const start = assignment === undefined ? values.get(name) : assignment.text
    let added = 0n
    for (const { steps } of tallies.values()) added += sumOf(steps)
    const value = tallies.size === 0 ? start : plus(start, added)
    if (value === undefined) values.delete(name)
    else values.set(name, value)
  }
  return joinMembers(values)
}

export function isObject(text: string | null): text is string {
  return text !== null && jsonKind(text) === 'object'
}

/** Splits data into its members; empty unless the data is an object. */
export function valuesOf(text: string | null): Map<string, string> {
  return isObject(text) ? membersIn(text) : new Map<string, string>()
}

const splits = new WeakMap<Version['whole'], ReadonlyMap<string, string>>()

/**
 * Returns the JSON fields of a full write. Caches them, since a merge reads them once for each counter.
 * @param known the fields, if the caller has them
 */
export function wholeValues(
  whole: Whole,
  known?: Map<string, string>,
): ReadonlyMap<string, string> {
  return splits.get(whole) ?? splits.set(whole, known ?? valuesOf(whole.text)).get(whole)!
}

export function isCounted({ members }: Version): boolean {
  return [...members.values()].some(({ tallies }) => tallies.size > 0)
}

/** Returns the timestamp and author of the latest write to a JSON field, whether an assignment or an increment. */
export function lastChange({ assignment, tallies }: Member): Stamped | undefined {
  const added = Array.from(tallies.values(), (tally) => {
    return { stamp: lastStamp(tally), author: tally.author }
  })
  return newestOf(added) ?? assignment
}

export function lastWrite({ whole, members }: Version): Stamped {
  return newestOf(Array.from(members.values(), (member) => lastChange(member)!)) ?? whole
}

function newestOf<T extends Stamped>(writes: readonly T[]): T | undefined {
  return writes.reduce<T | undefined>((a, b) => (compareWrites(a!, b) >= 0 ? a : b), writes[0])
}

function compareWrites(a: Stamped, b: Stamped): number {
  return compare(a.stamp, b.stamp) || compare(a.author.origin, b.author.origin)
}

/** Orders two whole-entry writes by timestamp. On a tie, a delete sorts last. Writer ids break other ties. */
export function compareWholes(a: Whole, b: Whole): number {
  return (
    compare(a.stamp, b.stamp) || compare(a.text === null, b.text === null) || compareWrites(a, b)
  )
}
