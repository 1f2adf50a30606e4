import { CLIENT_ORIGIN } from '../author.ts'
import { deviceOf } from '../write-base.ts'
import type { Version } from './encoding/paged.ts'
import { type Changes, changesOf } from './rule/changes.ts'
import { FieldTree, wayTo } from './rule/tree.ts'
import {
  countedKeys,
  counterKeys,
  isCounter,
  isWrite,
  lastAssignment,
  type Timestamped,
} from './rule/writes.ts'

// Filters and schemas judge the merge of a late write with newer changes. What they return must be stored, so a value
// of theirs that would lose to a newer change is raised above the stored version. The README has the rule.

/** Begins the origin of raised values. The time of their write follows in 16 hex digits, and then the client's id. */
const RAISED_ORIGIN = `${CLIENT_ORIGIN}rule`

/** Returns the origin of the raised values of a write, which its device has dated `minted`. */
export function raisedOrigin(origin: string, minted: bigint): string {
  return RAISED_ORIGIN + minted.toString(16).padStart(16, '0') + origin.slice(CLIENT_ORIGIN.length)
}

/** True if a version has values that were raised under this origin. */
export function hasRaised({ fields }: Version, origin: string): boolean {
  return [...fields.values()].some(({ assignment }) => assignment?.author.origin === origin)
}

/** True if an assignment was raised for an earlier write of the same device as that of `origin`. */
function isRaisedEarlier({ author }: Timestamped, origin: string): boolean {
  // The times have equal lengths, so they compare as texts.
  return (
    author.origin.startsWith(RAISED_ORIGIN) &&
    deviceOf(author.origin) === deviceOf(origin) &&
    author.origin < origin
  )
}

/** Forgets the timestamps that were raised for a device's earlier writes, so that its next write wins over them. */
export function withoutEarlierRaised(version: Version, origin: string): Version {
  const fields = new Map(version.fields)
  for (const [key, field] of fields)
    if (!isCounter(field) && isRaisedEarlier(field.assignment!, origin)) fields.delete(key)
  return { ...version, fields }
}

/** Dates an addition after the values that were raised for its device's earlier writes. */
export function dateAfterRaised(
  version: Version,
  added: Changes['added'],
  stamp: bigint,
  origin: string,
): bigint {
  return added
    .map(([key]) => lastAssignment(version, key))
    .filter((assignment) => isRaisedEarlier(assignment, origin))
    .reduce(
      (least, assignment) => (assignment.stamp < least ? least : assignment.stamp + 1n),
      stamp,
    )
}

/** Returns the data of a merge, in which each counter that the write has reset lacks the additions since. */
export function withoutLaterAdditions(merged: Version, write: Timestamped, raw: string): string {
  const reset = countedKeys(merged).filter((key) => isWrite(lastAssignment(merged, key), write))
  return reset.length === 0 ? merged.object : copyFields(reset, raw, merged.object)
}

/** Lists the fields in which a version differs from `data`: those that are or hold counters, and the others. */
export function findDifferences(version: Version, data: string) {
  const keys = version.object === data ? [] : changesOf(version, data, new Map()).set
  const isCounted = createCounterTest(version)
  return { counters: keys.filter(isCounted), others: keys.filter((key) => !isCounted(key)) }
}

/** Returns a function that tells whether a field is a counter, or holds one. */
export function createCounterTest(version: Version): (key: string) => boolean {
  const keys = new Set(counterKeys(version).flatMap(wayTo))
  return (key) => keys.has(key)
}

/** Returns the object `to` with the values that some fields have in the object `from`. */
export function copyFields(keys: readonly string[], from: string, to: string): string {
  const source = new FieldTree(from)
  const target = new FieldTree(to)
  for (const key of keys) {
    const value = source.get(key)
    if (value !== undefined || target.has(key)) target.set(key, value)
  }
  return target.text
}
