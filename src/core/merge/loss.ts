import type { Entry } from '../entry.ts'
import { plain, type Version } from './encoding/paged.ts'
import { ledgerIn, talliesIn } from './encoding/pages.ts'
import { isMergedOrigin, versionIn } from './entries.ts'
import { NESTED } from './format-4/codec.ts'
import { isSame } from './rule/changes.ts'
import { intoTallies } from './rule/ledger.ts'
import type { Signature, Tally } from './rule/tally.ts'
import { FieldTree, namesOf } from './rule/tree.ts'
import { withoutAdditions } from './rule/version.ts'
import {
  compareWholes,
  countedKeys,
  isRevert,
  isWrite,
  lastAssignment,
  lastWrite,
} from './rule/writes.ts'
import { isMigrationWrite } from './migration/derived.ts'

/** Describes the data that an entry's version lost when it was merged with a concurrent write. */
export interface Loss {
  /**
   * The top-level fields in which values were overwritten in the merge; omitted if the whole version was overwritten.
   */
  readonly members?: readonly string[]
}

/** Finds the values of `entry` that lost to concurrent writes in the merged `result`; undefined if none did. */
export function lossOf(entry: Entry, result: Entry): Loss | undefined {
  if (entry === result) return undefined
  if (entry.members === undefined && result.members === undefined) return {}
  const isFlatCopy = entry.members === undefined && isMergedOrigin(entry.origin)
  if (entry.data === result.data || isFlatCopy) return undefined
  const [before, after] = [versionIn(entry), versionIn(result)]
  if (compareWholes(before.whole, after.whole) !== 0) {
    const hasLaterChanges = before.fields.size > 0 && lastWrite(before).stamp > after.whole.stamp
    if (!hasLaterChanges || result.data === null) return {}
  }
  const members = outermost(overwritten(before, after))
  return members.length > 0 ? { members } : undefined
}

/**
 * True if a tombstone has lost later edits to another delete. That is not a conflict, but a revert of both needs them.
 */
export function losesHiddenEdits(entry: Entry, result: Entry): boolean {
  if (entry.data !== null || result.data !== null || entry.members === undefined) return false
  const before = versionIn(entry)
  return before.fields.size > 0 && compareWholes(before.whole, versionIn(result).whole) !== 0
}

/**
 * True if a patch in `result` has replaced an addition or a revert that this node may not have seen. That is not a
 * conflict, but a revert of the patch needs them.
 * @param history reads the latest versions in the path's history
 */
export function losesUnseenWrites(
  entry: Entry,
  result: Entry,
  history: () => readonly { readonly entry: Entry; readonly kind: 'superseded' | 'overruled' }[],
): boolean {
  if (entry.members === undefined || result.members === undefined) return false
  const [before, after] = [versionIn(entry), versionIn(result)]
  let versions: (Version & { isLoser: boolean })[] | undefined
  let tallies: readonly Tally[] | undefined
  return [...before.fields].some(([key, { assignment, added }]) => {
    const [base, patch] = [lastAssignment(before, key), lastAssignment(after, key)]
    const hasRevert = assignment !== undefined && isRevert(assignment)
    if (!(added || hasRevert) || isWrite(base, patch)) return false
    versions ??= history().map((kept) => ({
      isLoser: kept.kind === 'overruled',
      ...versionIn(kept.entry),
    }))
    const known = versions.flatMap(({ fields }) => fields.get(key) ?? [])
    if (hasRevert && !known.some((each) => isWrite(each.assignment, assignment))) return true
    if (added === undefined || known.some((each) => isWrite(each.added, added))) return false
    // Two concurrent versions already make the counter uncertain. One from every peer would fill the history.
    const counted = versions.filter(
      (each) => each.fields.get(key)?.added && isWrite(lastAssignment(each, key), base),
    )
    if (counted.length > 1 && counted.some(({ isLoser }) => isLoser)) return false
    if (added.stamp <= patch.stamp) return true
    // A version with later additions makes a revert inexact, so keep it only for an addition that is certainly new.
    const seen = known
      .flatMap((each) => each.added?.stamp ?? [])
      .filter((timestamp) => timestamp <= patch.stamp)
    const isNew = (timestamp: bigint) =>
      timestamp <= patch.stamp && seen.every((other) => other < timestamp)
    tallies ??= intoTallies(ledgerIn(before.pages), Infinity, Infinity).tallies
    return tallies.some(
      ({ field, steps }) => field === key && steps.some(([timestamp]) => isNew(timestamp)),
    )
  })
}

/** Lists the fields whose assignment lost to another value, from a writer that did not know it. */
function overwritten(before: Version, after: Version): string[] {
  const keys = [...before.fields].flatMap(([key, { assignment: lost }]) => {
    if (lost === undefined || lost.author.origin === NESTED.origin) return []
    if (isMigrationWrite(key, lost)) return []
    const won = lastAssignment(after, key)
    const isKnown =
      'knew' in won && (won.author.origin === lost.author.origin || won.knew >= lost.stamp)
    return isKnown ? [] : key
  })
  if (keys.length === 0) return keys
  const [old, values] = [withoutAdditions(plain(before)), withoutAdditions(plain(after))]
  return keys.filter((key) => !isSame(old.get(key), values.get(key), before.object))
}

/** Lists the fields of `entry` that lost in the merged `result`; undefined unless `nodeId` must report them. */
export function ownLossOf(
  nodeId: string,
  entry: Entry,
  result: Entry,
): readonly string[] | undefined {
  if (entry.members === undefined || entry === result || result.data === null) return undefined
  const [before, after] = [versionIn(entry), versionIn(result)]
  const isOwn = ({ origin, via = origin }: Signature): boolean => via === nodeId
  const lost = lossOf(entry, result)?.members ? overwritten(before, after) : []
  const isOwnValue = (key: string): boolean =>
    isOwn(before.fields.get(key)!.assignment!.author) && lastAssignment(after, key) !== after.whole
  const miscounted = [...inexactAfter(before, after, isOwn), ...writtenBack(before, after, isOwn)]
  if (miscounted.length === 0 && !lost.some(isOwnValue)) return undefined
  return outermost([...lost, ...miscounted])
}

export function outermost(keys: readonly string[]): string[] {
  return [...new Set(keys.map((key) => namesOf(key)[0]!))]
}

/**
 * Lists the counters that `after` sets amid summed additions, of any node or of some. They may lack later additions.
 */
export function inexactAfter(
  before: Version,
  after: Version,
  isOf?: (author: Signature) => boolean,
): string[] {
  const isSet = (key: string) =>
    lastAssignment(before, key).stamp < lastAssignment(after, key).stamp
  if (!countedKeys(before).some(isSet)) return []
  return talliesIn(after.pages).flatMap(({ field, author, isInexact }) =>
    isInexact && isSet(field) && isOf?.(author) !== false ? field : [],
  )
}

/**
 * Lists the counters that a stale read-modify-write has probably written back, and so erased additions of this node.
 * They have the same value in both whole writes. If all fields do, the write counts as a deliberate reset.
 */
function writtenBack(
  before: Version,
  after: Version,
  isOwn: (author: Signature) => boolean,
): string[] {
  if (before.pages.length === 0 || compareWholes(before.whole, after.whole) >= 0) return []
  const [old, values] = [withoutAdditions(plain(before)), withoutAdditions(plain(after))]
  const isKept = (key: string) => isSame(old.get(key), values.get(key) ?? '0', after.object)
  const filled = new FieldTree(values.text)
  for (const key of countedKeys(before)) filled.add(key, 0n)
  if (after.whole.instead === undefined && isSame(old.text, filled.text, after.object)) return []
  return intoTallies(ledgerIn(before.pages), Infinity).tallies.flatMap(
    ({ field, author, steps }) => {
      const isErased = steps.some(
        ([timestamp, amount]) => timestamp <= after.whole.stamp && amount !== 0n,
      )
      return isErased &&
        isOwn(author) &&
        lastAssignment(after, field) === after.whole &&
        isKept(field)
        ? field
        : []
    },
  )
}
