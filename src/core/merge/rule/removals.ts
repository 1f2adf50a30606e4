import { compare } from '../../entry.ts'
import { MemberTree } from './tree.ts'
import { lastChange, type Member, type Stamped, type Writes } from './writes.ts'

// A version records each removed member, so that an older write does not bring it back. Where names come and go, those
// records would grow for ever. So a version keeps the newest ones, and works out the others when it meets an old version.

/** The most removals that a version keeps. One with a long key counts several times. */
export const KEPT_REMOVALS = 1024
const CHARACTERS_PER_REMOVAL = 128

type Held = Writes & { readonly object: string }

/** Lists the keys of the members whose last write has removed them. */
export function removedKeys({ members, object }: Held): string[] {
  const assigned = [...members.keys()].filter((key) => !members.get(key)!.added)
  const tree = new MemberTree(assigned.length > 0 ? object : undefined)
  return assigned.filter((key) => !tree.has(key))
}

/** Returns the stamp before which a version may have forgotten removals; 0 while it has room for them. */
export function forgottenBefore(version: Held): bigint {
  const weightOf = (key: string) => Math.ceil((key.length || 1) / CHARACTERS_PER_REMOVAL)
  let weight = 0
  for (const key of version.members.keys()) weight += weightOf(key)
  if (weight < KEPT_REMOVALS) return 0n
  const stampOf = (key: string) => version.members.get(key)!.assignment!.stamp
  let room = KEPT_REMOVALS
  for (const key of removedKeys(version).sort((a, b) => compare(stampOf(b), stampOf(a))))
    if ((room -= weightOf(key)) <= 0) return stampOf(key)
  return 0n
}

/** Forgets the oldest removals, if there are too many. */
export function withoutOldRemovals<T extends Held>(version: T): T {
  const before = forgottenBefore(version)
  if (before === 0n) return version
  const members = new Map(version.members)
  for (const key of removedKeys(version))
    if (members.get(key)!.assignment!.stamp < before) members.delete(key)
  return { ...version, members }
}

/**
 * Lists the old members of `other` of which `version` has neither a record nor a value, though it has a later write of
 * their writer. That one came with all earlier ones, so `version` has removed them, and forgotten it.
 * @param before the result of {@link forgottenBefore} for `version`
 */
function forgottenKeys(version: Held, before: bigint, other: Held): string[] {
  const writerOf = ({ author }: Stamped) => `${author.origin} ${author.via ?? ''}`
  const latest = new Map<string, bigint>()
  for (const write of Array.from(version.members.values(), lastChange))
    if (write.stamp > (latest.get(writerOf(write)) ?? 0n)) latest.set(writerOf(write), write.stamp)
  const [own, theirs] = [new MemberTree(version.object), new MemberTree(other.object)]
  return [...other.members].flatMap(([key, member]) => {
    const write = lastChange(member)
    if (write.stamp >= before || version.members.has(key) || own.has(key)) return []
    // Both lack the value if `other` has the very removal.
    return !theirs.has(key) || write.stamp < (latest.get(writerOf(write)) ?? 0n) ? key : []
  })
}

/**
 * Prepares two versions for their join, where one has forgotten removals. A member that the other still has gets its
 * removal back. A removal that `a` has forgotten is left out of `b`, or each join would bring it back.
 * @returns also which one has forgotten more, and so may lack members of the whole write
 */
export function withRecalledRemovals<T extends Held>(
  a: T,
  b: T,
): [a: T, b: T, hasBForgotten: boolean] {
  const [beforeA, beforeB] = [forgottenBefore(a), forgottenBefore(b)]
  if (beforeA === 0n && beforeB === 0n) return [a, b, false]
  const [ofA, ofB] = [new Map(a.members), new Map(b.members)]
  const [valuesA, valuesB] = [new MemberTree(a.object), new MemberTree(b.object)]
  for (const key of forgottenKeys(a, beforeA, b)) {
    if (valuesB.has(key)) ofA.set(key, removalAfter(b.members.get(key)!))
    else ofB.delete(key)
  }
  for (const key of forgottenKeys(b, beforeB, a))
    if (valuesA.has(key)) ofB.set(key, removalAfter(a.members.get(key)!))
  return [
    ofA.size === a.members.size ? a : { ...a, members: ofA },
    { ...b, members: ofB },
    beforeB > beforeA,
  ]
}

function removalAfter(member: Member): Member {
  const { stamp, author } = lastChange(member)
  return { assignment: { stamp: stamp + 1n, author, knew: stamp } }
}
