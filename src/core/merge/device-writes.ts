import { CLIENT_ORIGIN } from '../author.ts'
import { type Entry, timestampOf } from '../entry.ts'
import { NS_PER_MS } from '../env.ts'
import { ledgerIn } from './encoding/pages.ts'
import { versionIn } from './entries.ts'
import { lastWriteBeforeMigration } from './migration/derived.ts'
import { assignmentsIn } from './reading.ts'
import type { Edit } from './rule/addition.ts'
import { leavesOf } from './rule/changes.ts'
import { type AdditionRow, authorOf, NO_LEDGER, union } from './rule/ledger.ts'
import { wayTo } from './rule/tree.ts'
import { withoutAdditions } from './rule/version.ts'
import {
  countedKeys,
  isRevert,
  isWrite,
  lastAssignment,
  lastWrite,
  type Timestamped,
} from './rule/writes.ts'

// Answers questions about the writes of offline clients in an entry.

/** A write that is delivered within this time comes from a connected client. */
export const FRESH_NS = 2000n * NS_PER_MS

/**
 * A node corrects the timestamp of a device's write only by multiples of this prime, about a millisecond. Any node can
 * then recognise the write when the device sends it again.
 */
const CORRECTION_UNIT_NS = 1_000_003n

/** Goes by the origin, since a patched entry does not record which node accepted its whole write. */
export function isDeviceWrite(write: Timestamped): boolean {
  return write.author.origin.startsWith(CLIENT_ORIGIN) && !isRevert(write)
}

/**
 * Returns the node that made or accepted the write from which an entry has its timestamp, if there is such a write.
 * Each delivery that arrives out of order adds 1 ns to that timestamp.
 */
export function timestampingNode(entry: Entry): string | undefined {
  const version = versionIn(entry)
  const last = lastWriteBeforeMigration(version) ?? lastWrite(version)
  const added = timestampOf(entry) - last.stamp
  if (added < 0n || added > NS_PER_MS || isRevert(last)) return undefined
  return last.author.via ?? last.author.origin
}

/** Lists the whole write and the assignments of an entry that come from devices. */
export function deviceAssignmentsIn(entry: Entry): Timestamped[] {
  return assignmentsIn(entry).filter(isDeviceWrite)
}

/** Rounds up the corrected timestamp of an entry, so that {@link correctedCopyIn} finds its devices' writes. */
export function alignedCorrection(entry: Entry, timestamp: bigint): bigint {
  if (deviceAssignmentsIn(entry).length === 0) return timestamp
  const { stamp } = lastWrite(versionIn(entry))
  return stamp + alignedShift(timestamp - stamp)
}

/** Rounds up the amount by which a device's write is moved. */
export function alignedShift(shift: bigint): bigint {
  const rest = -shift % CORRECTION_UNIT_NS
  return shift + (rest < 0n ? rest + CORRECTION_UNIT_NS : rest)
}

/** Finds a device's write that another node has accepted with the timestamp `minted`, and may have corrected. */
export function correctedCopyIn(
  entry: Entry,
  clients: readonly string[],
  minted: bigint,
  nodeId: string,
): Timestamped | undefined {
  return deviceAssignmentsIn(entry).find(
    ({ stamp, author: { origin, via } }) =>
      clients.includes(origin) && via !== nodeId && (minted - stamp) % CORRECTION_UNIT_NS === 0n,
  )
}

/** Lists the additions that other nodes have accepted. */
export function foreignRowsIn(entry: Entry, nodeId: string): (AdditionRow & Timestamped)[] {
  const { rows } = ledgerIn(versionIn(entry).pages)
  return rows.flatMap((row) =>
    row.source.startsWith(`${nodeId} `) ? [] : { ...row, author: authorOf(row) },
  )
}

/** True if an addition is dated up to `stamp`, but was accepted later. A version of that time may lack it. */
export function hasAdditionAcceptedAfter(entry: Entry, stamp: bigint): boolean {
  const { rows } = ledgerIn(versionIn(entry).pages)
  return rows.some((row) => row.stamp <= stamp && row.serial > stamp)
}

/** Returns an entry's data without the additions that are dated after `stamp`. */
export function dropAdditionsAfter(entry: Entry, stamp: bigint): string {
  if (entry.members === undefined) return entry.data!
  const ledger = union(ledgerIn(versionIn(entry).pages), NO_LEDGER, () => stamp)
  return withoutAdditions({ object: entry.data!, ledger }).text
}

/** A device's write to a counter, whose effect depends on its order with other writes. */
export interface CounterWrite {
  readonly key: string
  readonly stamp: bigint
  /** The timestamp of the last addition that a reset has met, or of the reset that an addition has met. */
  readonly competing: bigint
}

/** Maps each counter of an entry to the timestamp of its last reset, as the version `later` has it. */
export function counterResetsIn(entry: Entry, later = entry): Map<string, bigint> {
  const version = versionIn(later)
  return new Map(
    countedKeys(versionIn(entry)).map((key) => [key, lastAssignment(version, key).stamp]),
  )
}

/** True for the addition of 0 with which a node has marked a counter as uncertain. */
export function isUncertainMark(entry: Entry, write: Timestamped): boolean {
  const fields = [...versionIn(entry).fields.values()]
  return !isDeviceWrite(write) && fields.some(({ doubted }) => doubted === write.stamp)
}

/** Lists the counter resets by devices that are new in `after`. */
export function deviceResetsBetween(before: Entry, after: Entry): CounterWrite[] {
  const [old, next] = [versionIn(before), versionIn(after)]
  return countedKeys(old).flatMap((key) => {
    const reset = lastAssignment(next, key)
    if (!isDeviceWrite(reset) || isWrite(lastAssignment(old, key), reset)) return []
    return { key, stamp: reset.stamp, competing: old.fields.get(key)!.added!.stamp }
  })
}

/** Lists the additions of `before` that a counter reset in `after` has erased. */
export function erasedAdditions(before: Entry, after: Entry): (CounterWrite & Timestamped)[] {
  const [old, next] = [versionIn(before), versionIn(after)]
  const isReset = (key: string) => !isWrite(lastAssignment(old, key), lastAssignment(next, key))
  if (!countedKeys(old).some(isReset)) return []
  return ledgerIn(old.pages).rows.flatMap((row) =>
    row.fields.split('\t').flatMap((key) => {
      const competing = lastAssignment(next, key).stamp
      return row.stamp > competing
        ? []
        : { key, stamp: row.stamp, competing, author: authorOf(row) }
    }),
  )
}

/** Lists the parts of an addition to an entry, given its amounts or the `fields` of its row. */
export function additionsTo(entry: Entry, amounts: Edit | string, stamp: bigint): CounterWrite[] {
  const version = versionIn(entry)
  const keys =
    typeof amounts === 'string' ? amounts.split('\t') : leavesOf(amounts).map(([key]) => key)
  return keys.map((key) => ({
    key,
    stamp,
    competing: lastAssignment(version, key).stamp,
  }))
}

/**
 * Lists the writes later than `after` that an edit would replace or lose to. Additions don't compete with each other.
 * @param edit undefined for a write of the whole entry
 */
export function competingWrites(
  entry: Entry,
  edit: Edit | undefined,
  after: bigint,
): Timestamped[] {
  const { whole, fields, pages } = versionIn(entry)
  const leaves = edit ? leavesOf(edit) : []
  const around = new Set(leaves.flatMap(([key]) => wayTo(key)))
  const assigned = new Set(leaves.flatMap(([key, amount]) => (amount === undefined ? key : [])))
  const isReplaced = (key: string) => !edit || wayTo(key).some((outer) => assigned.has(outer))
  const writes: Timestamped[] = [whole]
  const counters = new Set<string>()
  for (const [key, { assignment, added }] of fields) {
    if (assignment && (around.has(key) || isReplaced(key))) writes.push(assignment)
    if (!added || added.stamp <= after || !isReplaced(key)) continue
    writes.push(added)
    counters.add(key)
  }
  for (const row of counters.size > 0 ? ledgerIn(pages).rows : [])
    if (row.fields.split('\t').some((key) => counters.has(key)))
      writes.push({ stamp: row.stamp, author: authorOf(row) })
  return writes.filter(({ stamp }) => stamp > after)
}
