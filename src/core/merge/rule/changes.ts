import { isSameInOrder, isSameJson } from '../../json.ts'
import { type Edit, MAX_FIELD_DEPTH } from './addition.ts'
import { amountOf, isEmpty, ONE } from './amount.ts'
import { isObject, keyOf, valuesOf } from './tree.ts'
import { isWrite, lastAssignment, latestWithin, type Timestamped, type Writes } from './writes.ts'

/** The changes that a write makes to the fields of an object. */
export interface Changes {
  /** The keys of the fields that it sets or removes. */
  readonly set: readonly string[]
  readonly added: readonly (readonly [key: string, amount: bigint])[]
  /** The object that results if the write is the latest one. */
  readonly object: string
}

/** The size limit for comparisons that ignore the order of fields, in characters of the whole entry. */
const MAX_PARSED_CHARACTERS = 256 * 1024

const NOTHING: Edit = new Map()

/**
 * Finds the fields that a write changes: those that `edit` names, and any others that differ in `object`, as after a
 * write filter.
 */
export function changesOf(
  stored: Writes & { object: string },
  object: string,
  edit: Edit,
): Changes {
  const set: string[] = []
  const added: [string, bigint][] = []
  /** The numbers that have changed without being named, and by how much. */
  const others = new Map<string, bigint>()
  const visit = (texts: (string | undefined)[], named: Edit, depth: number, outer?: string) => {
    const [olds, values] = [valuesOf(texts[0]), valuesOf(texts[1])]
    for (const name of new Set([...named.keys(), ...values.keys(), ...olds.keys()])) {
      const [old, value, change] = [olds.get(name), values.get(name), named.get(name)]
      if (old === value && !named.has(name)) continue
      const key = keyOf(name, outer)
      const inner = typeof change === 'object' ? change : NOTHING
      const difference = differenceOf(old, value)
      if (named.has(name) && change === undefined) set.push(key)
      else if (typeof change === 'bigint' && difference !== undefined) added.push([key, difference])
      else if (isObject(value) && (inner.size > 0 || isObject(old)) && depth < MAX_FIELD_DEPTH)
        visit([old, value], inner, depth + 1, key)
      // If an addition would create a nested object and a filter has removed it again, the field is unchanged.
      else if (
        (inner.size > 0 && (old !== value || !isAddition(inner))) ||
        !isSame(old, value, object)
      ) {
        set.push(key)
        if (difference !== undefined) others.set(key, difference)
      }
    }
  }
  visit([stored.object, object], edit, 1)
  if (others.size === 0 || !isAddition(edit)) return { set, added, object }
  const moved = movedAmounts(others, leavesOf(edit), { set, added, object }, stored)
  return { set: set.filter((key) => !moved.has(key)), added: [...added, ...moved], object }
}

/**
 * Picks the numbers to which a filter has added, out of the others that it has changed during an addition. The rest,
 * such as a time of change, are assignments: their differences must not add up across nodes.
 */
function movedAmounts(
  others: ReadonlyMap<string, bigint>,
  asked: readonly (readonly [key: string, amount: bigint | undefined])[],
  { set, added }: Changes,
  { fields }: Writes,
): Map<string, bigint> {
  const got = new Map(added)
  // Where the filter has removed a field, it has moved a whole stock and not an amount.
  if (asked.some(([key]) => set.includes(key))) return new Map()
  const missing = new Set(asked.map(([key, amount]) => amount! - (got.get(key) ?? 0n)))
  const isRenamed = others.size === 1 && asked.some(([key, amount]) => amount && !got.has(key))
  return new Map(
    [...others].filter(([key, by]) => isRenamed || missing.has(by) || fields.get(key)?.added),
  )
}

/** Returns what was added to a field to give it a value; undefined unless both are numbers, or it was empty. */
function differenceOf(old: string | undefined, value: string | undefined): bigint | undefined {
  const to = value === undefined ? undefined : amountOf(value)
  const from = to === undefined ? undefined : isEmpty(old) ? 0n : amountOf(old!)
  // A row holds an amount of at most 60 digits.
  return from === undefined || (to! - from) / ONE / ONE / ONE !== 0n ? undefined : to! - from
}

function isAddition(edit: Edit): boolean {
  return edit.size > 0 && leavesOf(edit).every(([, amount]) => amount !== undefined)
}

/** Lists the fields that an edit names, by key, each with its amount if it has one. */
export function leavesOf(edit: Edit, outer?: string): [key: string, amount: bigint | undefined][] {
  const leaves: [string, bigint | undefined][] = []
  for (const [name, change] of edit) {
    if (typeof change !== 'object') leaves.push([keyOf(name, outer), change])
    else for (const leaf of leavesOf(change, keyOf(name, outer))) leaves.push(leaf)
  }
  return leaves
}

/** Compares two values of one field of `data`. Avoids parsing for long data, since that would hold up a commit. */
export function isSame(a: string | undefined, b: string | undefined, data = ''): boolean {
  if (a === b || a === undefined || b === undefined) return a === b
  return data.length > MAX_PARSED_CHARACTERS ? isSameInOrder(a, b) : isSameJson(a, b)
}

/**
 * Returns the timestamp that a write must exceed to be the latest. An addition need not be later than other additions.
 */
export function floorFor(version: Writes, { set, added }: Omit<Changes, 'object'>): bigint {
  const latest = set.length > 0 ? latestWithin(version) : undefined
  return [
    ...set.map((key) => latest!.get(key) ?? lastAssignment(version, key).stamp),
    ...added.map(([key]) => lastAssignment(version, key).stamp),
  ].reduce((a, b) => (a > b ? a : b), version.whole.stamp)
}

/** Counts the changes of a write that stand in a version which has it. */
export function countStanding(
  version: Writes,
  { set, added }: Changes,
  write: Timestamped,
  addedAt = write.stamp,
): number {
  const assigned = set.filter((key) => isWrite(version.fields.get(key)?.assignment, write))
  return (
    assigned.length + added.filter(([key]) => addedAt > lastAssignment(version, key).stamp).length
  )
}
