import { compare } from '../../entry.ts'
import type { Signature } from './tally.ts'
import { wayTo } from './tree.ts'

// Who last wrote each part of an entry, and when. The values are in `version.ts`, and the additions in `ledger.ts`.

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
  /** True if it has set a counter. That stays one, though it has no additions now. */
  readonly isStocktake?: true
}

export interface Member {
  readonly assignment?: Assignment | undefined
  /** The latest addition since then. */
  readonly added?: Stamped | undefined
  /** The stamp of the latest addition since then that may have counted twice. */
  readonly doubted?: bigint | undefined
}

export interface Writes {
  readonly whole: Whole
  /** The members that have changed since the whole write, sorted by key. */
  readonly members: ReadonlyMap<string, Member>
}

/** Keeps the later write of each part. A write ends all earlier ones within what it writes. */
export function joinWrites(a: Writes, b: Writes): Writes {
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

/** Returns `write` if it is the later one. So the wider of two writes wins a tie of stamps. */
function after<T extends Stamped>(wider: Stamped | undefined, write: T | undefined): T | undefined {
  return write && write.stamp > (wider?.stamp ?? -1n) ? write : undefined
}

/** True if `joined`, a result of {@link joinWrites}, has nothing that `writes` lacked. */
export function isUnchanged(writes: Writes, joined: Writes): boolean {
  if (joined.whole !== writes.whole || joined.members.size !== writes.members.size) return false
  for (const [key, member] of joined.members) if (member !== writes.members.get(key)) return false
  return true
}

/** Returns the last write that has set a member: by itself, with an object around it, or with the whole entry. */
export function lastAssignment({ whole, members }: Writes, key: string): Whole | Assignment {
  let reset: Whole | Assignment = whole
  for (const each of wayTo(key)) reset = members.get(each)?.assignment ?? reset
  return reset
}

/** Lists the members that have additions. */
export function countedKeys({ members }: Writes): string[] {
  return [...members.keys()].filter((key) => members.get(key)!.added)
}

/** Lists the members that have had additions since the whole write, also those that a stocktake has set since. */
export function counterKeys({ members }: Writes): string[] {
  return [...members.keys()].filter((key) => isCounter(members.get(key)))
}

export function isCounter(member: Member | undefined): boolean {
  return member?.added !== undefined || member?.assignment?.isStocktake === true
}

export function lastChange({ assignment, added }: Member): Stamped {
  return (added ?? assignment)!
}

export function lastWrite({ whole, members }: Writes): Stamped {
  return newestOf(Array.from(members.values(), lastChange)) ?? whole
}

/** Maps each changed member, and each object around one, to the highest `stampIn` of the members within it. */
export function latestWithin(
  { members }: Writes,
  stampIn = (member: Member) => lastChange(member).stamp,
): Map<string, bigint> {
  const latest = new Map<string, bigint>()
  for (const [key, member] of members) {
    const stamp = stampIn(member)
    for (const each of wayTo(key)) if (stamp > (latest.get(each) ?? 0n)) latest.set(each, stamp)
  }
  return latest
}

/** Ends the origin of a revert. It begins with the lowest character of ids, so that hardly any id sorts in between. */
const REVERT = '--revert'

/** The room that a node id has for the origin of the reverted write. */
const MAX_STEM = 64 - REVERT.length

/** Returns an origin for a revert, which sorts just after the given one. */
export function revertOrigin(origin: string): string {
  if (origin.length <= MAX_STEM) return origin + REVERT
  return origin.slice(0, MAX_STEM).replace(/[^z]z*$/, 'z') + REVERT
}

/** Returns the stamp and origin that come just after a write. */
export function revertOf(write: Stamped | Whole): Stamped {
  // A delete wins a tie. So follow it by 1 ns, with the lowest origin, which loses to any other write of that time.
  if ('instead' in write && write.instead === null)
    return { stamp: write.stamp + 1n, author: { origin: REVERT } }
  return { stamp: write.stamp, author: { origin: revertOrigin(write.author.origin) } }
}

export function isRevertOf(revert: Stamped, write: Stamped): boolean {
  return isWrite(revert, revertOf(write))
}

export function isRevert({ author }: Stamped): boolean {
  return author.origin.endsWith(REVERT)
}

export function newestOf<T extends Stamped>(writes: readonly (T | undefined)[]): T | undefined {
  return writes.reduce((a, b) => (a && (!b || compareWrites(a, b) >= 0) ? a : b), undefined)
}

/** True if both are the same write. */
export function isWrite(one: Stamped | undefined, { stamp, author }: Stamped): boolean {
  return one?.stamp === stamp && one.author.origin === author.origin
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
