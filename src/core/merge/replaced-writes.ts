import type { Entry } from '../entry.ts'
import type { Version } from './encoding/paged.ts'
import { ledgerIn } from './encoding/pages.ts'
import { versionIn } from './entries.ts'
import { assignmentsIn } from './reading.ts'
import { intoTallies } from './rule/ledger.ts'
import type { Tally } from './rule/tally.ts'
import { isRevert, isRevertOf, isWrite, lastAssignment, type Timestamped } from './rule/writes.ts'

// A node sends only the newest version of a path. So a write that is replaced on its way never reaches the history of
// the node that replaced it, and a revert there would miss it.

interface ReplacedWrite {
  readonly stamp: bigint
  readonly origin: string
  /** The field that was replaced; undefined for the whole entry. */
  readonly key: string | undefined
  readonly isAddition: boolean
}

/** Says that writes with timestamps from `first` to `last` have replaced others, which their node may never have had. */
export interface Overwrite {
  /** A glob if this stands for many paths. */
  readonly path: string
  readonly first: bigint
  readonly last: bigint
  /** Undefined if the details are unknown. */
  readonly replaced?: ReplacedWrite | undefined
}

export interface OverwriteReport {
  readonly overwrites: readonly Overwrite[]
  /** The list has all overwrites by writes after this timestamp. Undefined if it may lack any. */
  readonly completeAfter: bigint | undefined
}

/**
 * Lists the writes of `entry` that are replaced in the merged `result`.
 * @param exceptBy a node whose replacing writes are left out, since its own history has what they replaced
 */
export function overwritesIn(entry: Entry, result: Entry, exceptBy?: string): Overwrite[] {
  if (entry === result) return []
  const [before, after] = [versionIn(entry), versionIn(result)]
  const found: Overwrite[] = []
  let tallies: readonly Tally[] | undefined
  for (const key of new Set([undefined, ...before.fields.keys(), ...after.fields.keys()])) {
    const [old, winner] = [assignmentAt(before, key), assignmentAt(after, key)]
    if (isWrite(old, winner) || nodeOf(winner) === exceptBy) continue
    const add = (write: Timestamped, isAddition: boolean): void => {
      if (nodeOf(write) === nodeOf(winner) || isRevertOf(winner, write)) return
      const replaced = { stamp: write.stamp, origin: write.author.origin, key, isAddition }
      found.push({ path: entry.path, first: winner.stamp, last: winner.stamp, replaced })
    }
    add(old, false)
    if (key === undefined || before.fields.get(key)?.added === undefined) continue
    tallies ??= talliesOf(before)
    for (const { field, author, steps } of tallies) {
      // A source's additions arrive in order, so the last replaced one stands for all.
      const step = field === key && steps.findLast(([stamp]) => stamp <= winner.stamp)
      if (step && step[0] > old.stamp) add({ stamp: step[0], author }, true)
    }
  }
  return found
}

/** Lists the writes of other nodes to which a device's write with this timestamp may have lost. */
export function overwritesOfDelivery(
  stored: Entry,
  timestamp: bigint,
  nodeId: string,
): Overwrite[] {
  return assignmentsIn(stored)
    .filter((write) => write.stamp >= timestamp && nodeOf(write) !== nodeId)
    .map(({ stamp }) => ({ path: stored.path, first: stamp, last: stamp }))
}

/** True if `entry` precedes the overwrite, and has the replaced write or an intended one that supersedes it. */
export function accountsFor(
  entry: Entry,
  { first, replaced }: Overwrite,
  isMistake: (write: Timestamped) => boolean,
): boolean {
  if (replaced === undefined) return false
  const { stamp, origin, key, isAddition } = replaced
  const version = versionIn(entry)
  const assignment = assignmentAt(version, key)
  if (assignment.stamp > stamp)
    return assignment.stamp < first && !isMistake(assignment) && !isRevert(assignment)
  if (!isAddition) return isWrite(assignment, { stamp, author: { origin } })
  return talliesOf(version).some(
    ({ field, author, steps }) =>
      field === key && author.origin === origin && steps.some(([added]) => added >= stamp),
  )
}

function assignmentAt(version: Version, key: string | undefined): Timestamped {
  return key === undefined ? version.whole : lastAssignment(version, key)
}

function talliesOf({ pages }: Version): readonly Tally[] {
  return intoTallies(ledgerIn(pages), Infinity, Infinity).tallies
}

function nodeOf({ author }: Timestamped): string {
  return author.via ?? author.origin
}
