import { compare } from '../entry.ts'
import { type Ledger, type AdditionRow, sumsOf, union, voided } from './rule/ledger.ts'
import {
  foldIfFull,
  commonLength,
  ledgerIn,
  type Pages,
  pagesOf,
  talliesIn,
} from './encoding/pages.ts'
import type { Signature } from './rule/tally.ts'
import { doubtBetween, joinIdRanges } from './rule/id-ranges.ts'
import { MemberTree, wayTo } from './rule/tree.ts'

// A version that merges member by member is the last whole write, the members that were set since, and a ledger of
// additions. It shows what would be there if all writes had been made in one place, in the order of their stamps.

export interface Stamped {
  readonly stamp: bigint
  readonly author: Signature
}

/** A write of an entry's whole value, or its delete. */
export interface Whole extends Stamped {
  readonly created: bigint
  /** The value, if it is no object: null for a delete. Readers see this, and no change of a member. */
  readonly instead?: string | null | undefined
}

/** A write that sets or removes one member. */
export interface Assignment extends Stamped {
  /** The stamp of the last assignment by another writer that this one had seen, or 0. It tells conflicts. */
  readonly knew: bigint
}

export interface Member {
  readonly assignment?: Assignment | undefined
  /** The latest addition since then. */
  readonly added?: Stamped | undefined
  /** The stamp of the latest addition since then that may have counted twice. */
  readonly doubted?: bigint | undefined
}

export interface Version {
  readonly whole: Whole
  /** The members that have changed since the whole write, sorted by key. */
  readonly members: ReadonlyMap<string, Member>
  readonly pages: Pages
  /** The JSON object with all changes. Under {@link Whole.instead}, it keeps them for an object that may yet arrive. */
  readonly object: string
}

type Writes = Pick<Version, 'whole' | 'members'>

/**
 * Merges two versions of an entry. The merge is commutative, associative and idempotent, but for the order of members
 * in the text. Returns `a` itself if `b` adds nothing.
 * @param object the merged object, if the caller has it
 */
export function join(a: Version, b: Version, object?: string): Version {
  const writes = joinWrites(a, b)
  const isUntouched =
    b.pages.length === 0 &&
    countedKeys(a).every((key) => lastAssignment(a, key) === lastAssignment(writes, key))
  // Leave out the pages that both have: they are in both objects, and later than the assignments of both.
  const common = isUntouched ? a.pages.length : commonLength(a.pages, b.pages)
  const [mine, theirs] = [ledgerIn(a.pages, common), ledgerIn(b.pages, common)]
  const floors = new Map(countedKeys(writes).map((key) => [key, lastAssignment(writes, key).stamp]))
  const ledger = union(mine, theirs, (key) => floors.get(key) ?? NEVER)
  const idRanges = joinIdRanges([...(mine.idRanges ?? []), ...(theirs.idRanges ?? [])]).filter(
    ({ last }) => [...floors.values()].some((floor) => last > floor),
  )
  const { whole, members } = inDoubt(writes, doubtBetween(mine, theirs))
  const pages = pagesOf({ idRanges, ...ledger }, a.pages.subarray(0, common))
  const isSameLedger =
    pages.length === a.pages.length &&
    pages.subarray(common).every((byte, at) => byte === a.pages[common + at])
  if (isSameLedger && whole === a.whole && hasSameValues(members, a.members)) return a
  if (object !== undefined) return { whole, members, pages, object }
  const [ofA, ofB] = [withoutAdditions(a, mine), withoutAdditions(b, theirs)]
  const values = [...members].flatMap(([key, { assignment }]) => {
    const base = assignment === a.members.get(key)?.assignment ? ofA : ofB
    return assignment ? [[key, base.get(key)] as const] : []
  })
  const tree = whole === a.whole ? ofA : ofB
  for (const [key, text] of values) tree.set(key, text)
  for (const [key, sum] of sumsOf(ledger)) tree.add(key, sum)
  return { whole, members, pages: foldIfFull(pages), object: tree.text }
}

const NEVER = 2n ** 63n

function joinWrites(a: Writes, b: Writes): Writes {
  const whole = compareWholes(a.whole, b.whole) >= 0 ? a.whole : b.whole
  const members = new Map<string, Member>()
  for (const key of [...new Set([...a.members.keys(), ...b.members.keys()])].sort()) {
    const [mine = {}, theirs = {}] = [a.members.get(key), b.members.get(key)]
    const outer = lastAssignment({ whole, members }, key)
    const assignment = after(outer, newestOf([mine.assignment, theirs.assignment]))
    const added = after(assignment ?? outer, after(mine.added, theirs.added) ?? mine.added)
    const doubt = (theirs.doubted ?? 0n) > (mine.doubted ?? 0n) ? theirs.doubted : mine.doubted
    const doubted = added && doubt && doubt > (assignment ?? outer).stamp ? doubt : undefined
    const isSame =
      assignment === mine.assignment && added === mine.added && doubted === mine.doubted
    if (assignment ?? added) members.set(key, isSame ? mine : { assignment, added, doubted })
  }
  return { whole, members }
}

/** Marks the counts in which an addition with this stamp may be twice. */
export function inDoubt<T extends Writes>(writes: T, stamp: bigint): T {
  if (stamp === 0n) return writes
  const members = new Map(writes.members)
  for (const [key, member] of members)
    if (member.added && stamp > (member.doubted ?? lastAssignment(writes, key).stamp))
      members.set(key, { ...member, doubted: stamp })
  return { ...writes, members }
}

/** Lists the counts that may lack an addition, or have one twice. */
export function doubtfulKeys({ members, pages }: Version): string[] {
  const inexact = new Set(talliesIn(pages).flatMap((each) => (each.isInexact ? each.member : [])))
  return [...members].flatMap(([key, { doubted }]) => (doubted || inexact.has(key) ? key : []))
}

/** Returns `write` if it is the later one. So the wider of two writes wins a tie of stamps. */
function after<T extends Stamped>(wider: Stamped | undefined, write: T | undefined): T | undefined {
  return write && write.stamp > (wider?.stamp ?? -1n) ? write : undefined
}

function hasSameValues<T>(a: ReadonlyMap<string, T>, b: ReadonlyMap<string, T>): boolean {
  if (a.size !== b.size) return false
  for (const key of a.keys()) if (a.get(key) !== b.get(key)) return false
  return true
}

/** Returns a version's object without some of its additions; by default without all. */
export function withoutAdditions(
  version: Version,
  ledger: Ledger = ledgerIn(version.pages),
): MemberTree {
  const tree = new MemberTree(version.object)
  for (const [key, sum] of sumsOf(ledger)) tree.add(key, -sum)
  return tree
}

/** Takes the amounts of some of its rows out of a version. */
export function withVoided(version: Version, repeats: readonly AdditionRow[]): Version {
  const nameOf = ({ source, serial }: AdditionRow) => `${source} ${serial}`
  const [ledger, names] = [ledgerIn(version.pages), new Set(repeats.map(nameOf))]
  const rows = ledger.rows.map((row) => (names.has(nameOf(row)) ? voided(row) : row))
  const object = withoutAdditions(version, { tallies: [], rows: repeats }).text
  return { ...version, pages: pagesOf({ ...ledger, rows }), object }
}

/** Returns the last write that has set a member: by itself, with an object around it, or with the whole entry. */
export function lastAssignment({ whole, members }: Writes, key: string): Whole | Assignment {
  let reset: Whole | Assignment = whole
  for (const each of wayTo(key)) reset = members.get(each)?.assignment ?? reset
  return reset
}

export function dataOf({ whole: { instead }, object }: Version): string | null {
  return instead === undefined ? object : instead
}

/** Lists the members that have additions. */
export function countedKeys({ members }: Writes): string[] {
  return [...members.keys()].filter((key) => members.get(key)!.added)
}

export function lastChange({ assignment, added }: Member): Stamped {
  return (added ?? assignment)!
}

export function lastWrite({ whole, members }: Version): Stamped {
  return newestOf(Array.from(members.values(), lastChange)) ?? whole
}

/** Maps each changed member, and each object around one, to the highest `stampIn` of the members within it. */
export function latestWithin(
  { members }: Version,
  stampIn = (member: Member) => lastChange(member).stamp,
): Map<string, bigint> {
  const latest = new Map<string, bigint>()
  for (const [key, member] of members) {
    const stamp = stampIn(member)
    for (const each of wayTo(key)) if (stamp > (latest.get(each) ?? 0n)) latest.set(each, stamp)
  }
  return latest
}

export function newestOf<T extends Stamped>(writes: readonly (T | undefined)[]): T | undefined {
  return writes.reduce((a, b) => (a && (!b || compareWrites(a, b) >= 0) ? a : b), undefined)
}

function compareWrites(a: Stamped, b: Stamped): number {
  return compare(a.stamp, b.stamp) || compare(a.author.origin, b.author.origin)
}

/** Orders two whole writes by stamp. On a tie, a delete sorts last. Writer ids break other ties. */
export function compareWholes(a: Whole, b: Whole): number {
  return (
    compare(a.stamp, b.stamp) ||
    compare(a.instead === null, b.instead === null) ||
    compareWrites(a, b)
  )
}
