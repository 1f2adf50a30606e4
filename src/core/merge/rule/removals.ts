import { compare } from '../../entry.ts'
import { FieldTree } from './tree.ts'
import { lastChange, type Field, type Timestamped, type Writes } from './writes.ts'

// A version records each removed field, so that an older write does not bring it back. If field names keep changing,
// those records would grow for ever. So a version keeps the newest ones, and infers the others when it is merged with
// an old version.

/** The most removals that a version keeps. A removal with a long key counts several times. */
export const KEPT_REMOVALS = 1024
const CHARACTERS_PER_REMOVAL = 128

type Stored = Writes & { readonly object: string }

/** Lists the keys of the fields whose last write has removed them. */
export function removedKeys({ fields, object }: Stored): string[] {
  const assigned = [...fields.keys()].filter((key) => !fields.get(key)!.added)
  const tree = new FieldTree(assigned.length > 0 ? object : undefined)
  return assigned.filter((key) => !tree.has(key))
}

/** Returns the timestamp before which a version may have forgotten removals; 0 while it has room for them. */
export function forgottenBefore(version: Stored): bigint {
  const weightOf = (key: string) => Math.ceil((key.length || 1) / CHARACTERS_PER_REMOVAL)
  let weight = 0
  for (const key of version.fields.keys()) weight += weightOf(key)
  if (weight < KEPT_REMOVALS) return 0n
  const timestampOf = (key: string) => version.fields.get(key)!.assignment!.stamp
  let room = KEPT_REMOVALS
  for (const key of removedKeys(version).sort((a, b) => compare(timestampOf(b), timestampOf(a))))
    if ((room -= weightOf(key)) <= 0) return timestampOf(key)
  return 0n
}

/** Forgets the oldest removals, if there are too many. */
export function withoutOldRemovals<T extends Stored>(version: T): T {
  const before = forgottenBefore(version)
  if (before === 0n) return version
  const fields = new Map(version.fields)
  for (const key of removedKeys(version))
    if (fields.get(key)!.assignment!.stamp < before) fields.delete(key)
  return { ...version, fields }
}

/**
 * Lists the old fields of `other` of which `version` has neither a record nor a value, though it has a later write of
 * their writer. That one came with all earlier ones, so `version` has removed them, and forgotten it.
 * @param before the result of {@link forgottenBefore} for `version`
 */
function forgottenKeys(version: Stored, before: bigint, other: Stored): string[] {
  const writerOf = ({ author }: Timestamped) => `${author.origin} ${author.via ?? ''}`
  const latest = new Map<string, bigint>()
  for (const write of Array.from(version.fields.values(), lastChange))
    if (write.stamp > (latest.get(writerOf(write)) ?? 0n)) latest.set(writerOf(write), write.stamp)
  const [own, theirs] = [new FieldTree(version.object), new FieldTree(other.object)]
  return [...other.fields].flatMap(([key, field]) => {
    const write = lastChange(field)
    if (write.stamp >= before || version.fields.has(key) || own.has(key)) return []
    // Both versions lack the value if `other` has that same removal.
    return !theirs.has(key) || write.stamp < (latest.get(writerOf(write)) ?? 0n) ? key : []
  })
}

/**
 * Prepares two versions for their join, where one has forgotten removals. A field that the other still has gets its
 * removal back. A removal that `a` has forgotten is left out of `b`, or each join would bring it back.
 * @returns also which one has forgotten more, and so may lack fields of the whole write
 */
export function withRecalledRemovals<T extends Stored>(
  a: T,
  b: T,
): [a: T, b: T, hasBForgotten: boolean] {
  const [beforeA, beforeB] = [forgottenBefore(a), forgottenBefore(b)]
  if (beforeA === 0n && beforeB === 0n) return [a, b, false]
  const [ofA, ofB] = [new Map(a.fields), new Map(b.fields)]
  const [valuesA, valuesB] = [new FieldTree(a.object), new FieldTree(b.object)]
  for (const key of forgottenKeys(a, beforeA, b)) {
    if (valuesB.has(key)) ofA.set(key, removalAfter(b.fields.get(key)!))
    else ofB.delete(key)
  }
  for (const key of forgottenKeys(b, beforeB, a))
    if (valuesA.has(key)) ofB.set(key, removalAfter(a.fields.get(key)!))
  return [
    ofA.size === a.fields.size ? a : { ...a, fields: ofA },
    { ...b, fields: ofB },
    beforeB > beforeA,
  ]
}

function removalAfter(field: Field): Field {
  const { stamp, author } = lastChange(field)
  return { assignment: { stamp: stamp + 1n, author, knew: stamp } }
}
