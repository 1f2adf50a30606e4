import type { Entry } from '../entry.ts'
import type { HybridClock } from '../hlc.ts'
import { deviceOf } from '../write-base.ts'
import { isDeviceWrite } from './device-writes.ts'
import { plain } from './encoding/paged.ts'
import { idRangesIn, ledgerIn, talliesIn } from './encoding/pages.ts'
import { versionIn } from './entries.ts'
import { type Loss, outermost } from './loss.ts'
import { isMigrationWrite } from './migration/derived.ts'
import { isSame } from './rule/changes.ts'
import { authorOf } from './rule/ledger.ts'
import { sourceOf } from './rule/tally.ts'
import { withoutAdditions } from './rule/version.ts'
import {
  countedKeys,
  isRevert,
  isWrite,
  lastAssignment,
  lastWrite,
  type Timestamped,
} from './rule/writes.ts'

// Finds the losses that are ordinary between the writes of nodes, but may be wrong if a device has dated one of them.

/** Finds the values of `before` that another writer has replaced in `after`, among the pairs that `isRelevant` picks. */
export function replacedValues(
  before: Entry,
  after: Entry,
  isRelevant: (loser: Timestamped, winner: Timestamped) => boolean,
): Loss | undefined {
  if (before.data === after.data) return undefined
  const [old, next] = [versionIn(before), versionIn(after)]
  const isLoss = (loser: Timestamped, winner: Timestamped) =>
    isByAnother(loser, winner) && isRelevant(loser, winner)
  if (isLoss(old.whole, next.whole)) return {}
  const keys = [...new Set([...old.fields.keys(), ...next.fields.keys()])].filter((key) => {
    const winner = lastAssignment(next, key)
    return isLoss(lastAssignment(old, key), winner) && !isMigrationWrite(key, winner)
  })
  if (keys.length === 0) return undefined
  const [had, has] = [withoutAdditions(plain(old)), withoutAdditions(plain(next))]
  const isAssigned = (key: string) => had.has(key) || old.fields.has(key)
  return lossIn(
    keys.filter((key) => isAssigned(key) && !isSame(had.get(key), has.get(key), old.object)),
  )
}

/** Finds what a device's `set` in `entry` has lost to the concurrent writes in `other`, where `lossOf` finds nothing. */
export function overruledSet(entry: Entry, other: Entry, joined: Entry): Loss | undefined {
  if (joined.members === undefined || joined.data === null || entry.data === null) return undefined
  const version = versionIn(entry)
  const { whole } = version
  if (!isDeviceWrite(whole)) return undefined
  // Either `other` has patched an older `set`, or its own `set` was made without the last change of `entry`.
  const { stamp } = versionIn(other).whole
  if (stamp === whole.stamp || stamp >= lastWrite(version).stamp) return undefined
  return replacedValues(entry, joined, (loser) => isWrite(loser, whole))
}

/** Finds the counters in which `after` has erased an offline addition that this node accepted after the reset's time. */
export function overruledAdditions(
  before: Entry,
  after: Entry,
  { nodeId, clock }: { readonly nodeId: string; readonly clock: HybridClock },
): Loss | undefined {
  if (before.members === undefined || after.data === null) return undefined
  const [old, next] = [versionIn(before), versionIn(after)]
  const keys = countedKeys(old).filter(
    (key) => lastAssignment(old, key).stamp < lastAssignment(next, key).stamp,
  )
  if (keys.length === 0) return undefined
  const rows = ledgerIn(old.pages).rows.map((row) => ({ ...row, author: authorOf(row) }))
  // Of folded rows, only the senders, the earliest timestamp and the last arrival are known.
  const folded = idRangesIn(old.pages).flatMap(({ source, sender, first, serial }) =>
    talliesIn(old.pages)
      .filter((tally) => sourceOf(tally) === source)
      .map(({ field }) => ({
        source,
        serial,
        stamp: first,
        fields: field,
        author: { origin: sender },
      })),
  )
  const late = [...rows, ...folded].filter(
    (row) =>
      row.source.startsWith(`${nodeId} `) &&
      isDeviceWrite(row) &&
      clock.isBeyondDrift(row.serial - row.stamp),
  )
  return lossIn(
    keys.filter((key) => {
      const reset = lastAssignment(next, key)
      return late.some(
        (row) =>
          row.stamp <= reset.stamp &&
          reset.stamp < row.serial &&
          row.fields.split('\t').includes(key) &&
          isByAnother(row, reset),
      )
    }),
  )
}

function isByAnother(loser: Timestamped, winner: Timestamped): boolean {
  const writerOf = (write: Timestamped) =>
    isDeviceWrite(write) ? deviceOf(write.author.origin) : write.author.origin
  return !isRevert(winner) && writerOf(loser) !== writerOf(winner)
}

function lossIn(keys: readonly string[]): Loss | undefined {
  return keys.length > 0 ? { members: outermost(keys) } : undefined
}
