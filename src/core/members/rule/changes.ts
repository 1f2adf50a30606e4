import { isSameInOrder, isSameJson } from '../../json.ts'
import { type Edit, MAX_MEMBER_DEPTH } from './addition.ts'
import { plus } from './amount.ts'
import { isObject, keyOf, valuesOf } from './tree.ts'
import { isWrite, lastAssignment, latestWithin, type Stamped, type Writes } from './writes.ts'

/** What a write does to the members of an object. */
export interface Changes {
  /** The keys of the members that it sets or removes. */
  readonly set: readonly string[]
  readonly added: readonly (readonly [key: string, amount: bigint])[]
  /** The object that results if the write is the latest one. */
  readonly object: string
}

/** The size limit for comparisons that ignore the order of members, in characters of the whole entry. */
const MAX_PARSED_CHARACTERS = 256 * 1024

const NOTHING: Edit = new Map()

/** Finds the members that a write changes: those that `edit` names, and any others that differ in `object`. */
export function changesOf(before: string, object: string, edit: Edit): Changes {
  const set: string[] = []
  const added: [string, bigint][] = []
  const visit = (texts: (string | undefined)[], named: Edit, depth: number, outer?: string) => {
    const [olds, values] = [valuesOf(texts[0]), valuesOf(texts[1])]
    for (const name of new Set([...named.keys(), ...values.keys(), ...olds.keys()])) {
      const [old, value, change] = [olds.get(name), values.get(name), named.get(name)]
      if (old === value && !named.has(name)) continue
      const key = keyOf(name, outer)
      const inner = typeof change === 'object' ? change : NOTHING
      if (named.has(name) && change === undefined) set.push(key)
      else if (typeof change === 'bigint' && isSame(plus(old, change), value))
        added.push([key, change])
      else if (isObject(value) && (inner.size > 0 || isObject(old)) && depth < MAX_MEMBER_DEPTH)
        visit([old, value], inner, depth + 1, key)
      else if (inner.size > 0 || !isSame(old, value, object)) set.push(key)
    }
  }
  visit([before, object], edit, 1)
  return { set, added, object }
}

/** Lists the members that an edit names, by key, each with its amount if it has one. */
export function leavesOf(edit: Edit, outer?: string): [key: string, amount: bigint | undefined][] {
  return [...edit].flatMap(([name, change]) =>
    typeof change === 'object'
      ? leavesOf(change, keyOf(name, outer))
      : [[keyOf(name, outer), change]],
  )
}

/** Compares two values of one member of `data`. Avoids parsing for long data, since that would hold up a commit. */
export function isSame(a: string | undefined, b: string | undefined, data = ''): boolean {
  if (a === b || a === undefined || b === undefined) return a === b
  return data.length > MAX_PARSED_CHARACTERS ? isSameInOrder(a, b) : isSameJson(a, b)
}

/** Returns the stamp that a write must exceed to be the latest. An addition need not be later than other additions. */
export function floorFor(version: Writes, { set, added }: Omit<Changes, 'object'>): bigint {
  const latest = set.length > 0 ? latestWithin(version) : undefined
  return [
    ...set.map((key) => latest!.get(key) ?? lastAssignment(version, key).stamp),
    ...added.map(([key]) => lastAssignment(version, key).stamp),
  ].reduce((a, b) => (a > b ? a : b), version.whole.stamp)
}

/** Counts the changes of a write that stand in a version which has it. */
export function countStanding(version: Writes, { set, added }: Changes, write: Stamped): number {
  const assigned = set.filter((key) => isWrite(version.members.get(key)?.assignment, write))
  return (
    assigned.length +
    added.filter(([key]) => write.stamp > lastAssignment(version, key).stamp).length
  )
}
