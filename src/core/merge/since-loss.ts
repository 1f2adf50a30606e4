import type { Entry } from '../entry.ts'
import { ledgerIn } from './encoding/pages.ts'
import { versionIn } from './entries.ts'
import { recoveredIn } from './recovered.ts'
import { amountOf } from './rule/amount.ts'
import { type AdditionRow, authorOf, sumsOf } from './rule/ledger.ts'
import { FieldTree, isObject, keyOf, valuesOf } from './rule/tree.ts'
import { lastAssignment } from './rule/writes.ts'

// What has happened to an entry since its node lost some writes, as far as that matters to a device's copy of it.

/** The additions that a copy would erase, since they are dated before it, though the node has accepted them later. */
export interface LateAdditions {
  /** The sum of those since the loss, as the JSON text of an addition. Undefined if there are none, or it is not known. */
  readonly amounts: string | undefined
  /** True if the copy may have some of them, or they can't all be summed up. */
  readonly areUncertain: boolean
}

/**
 * For a loss that has taken no call of which anybody was told. No copy then has the addition of a call that has run since.
 * @param stamp the timestamp of the copy
 * @param loss the node's first start after the loss, and the id of the start in which the device had its copy
 */
export function findLateAdditions(
  entry: Entry,
  stamp: bigint,
  loss: { readonly startedAt: bigint; readonly from: string },
): LateAdditions {
  const { rows, idRanges = [] } = ledgerIn(versionIn(entry).pages)
  const isSince = ({ serial }: { serial: bigint }) => serial >= loss.startedAt
  if (idRanges.some((folded) => folded.first <= stamp && isSince(folded)))
    return { amounts: undefined, areUncertain: true }
  const late = rows.filter((row) => row.stamp <= stamp && row.serial > stamp)
  const isOfCall = (row: AdditionRow): boolean => {
    const author = authorOf(row)
    // A recovery has carried the addition over an earlier copy.
    return author.via === undefined || recoveredIn({ author, stamp })?.from === loss.from
  }
  const sums = sumsOf({ tallies: [], rows: late.filter(isSince) })
  const amounts = new FieldTree('{}')
  for (const [key, sum] of sums) amounts.add(key, sum)
  return {
    amounts: sums.size > 0 ? amounts.text : undefined,
    areUncertain: !late.every((row) => isSince(row) && isOfCall(row)),
  }
}

/** True if a number in an entry has been set or patched at or after a timestamp. */
export function hasNumberSetSince(entry: Entry, stamp: bigint): boolean {
  const version = versionIn(entry)
  const hasSuchNumber = (object: string, outer?: string): boolean =>
    [...valuesOf(object)].some(([name, text]) => {
      const key = keyOf(name, outer)
      if (isObject(text)) return hasSuchNumber(text, key)
      return amountOf(text) !== undefined && lastAssignment(version, key).stamp >= stamp
    })
  if (entry.data === null) return false
  if (isObject(entry.data)) return hasSuchNumber(entry.data)
  return amountOf(entry.data) !== undefined && version.whole.stamp >= stamp
}
