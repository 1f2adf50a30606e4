import type { Entry } from '../entry.ts'
import { CHECKSUM_PREFIX } from '../migration.ts'
import { ledgerIn, startsOf, talliesIn } from './encoding/pages.ts'
import { versionIn } from './entries.ts'
import {
  isDerived,
  lastWriteBeforeMigration,
  RETIRED_ORIGIN,
  retirementMarker,
} from './migration/derived.ts'
import { fieldKey } from './migration/steps.ts'
import { amountText } from './rule/amount.ts'
import { amountsOf, authorOf } from './rule/ledger.ts'
import { dotted, FieldTree, namesOf } from './rule/tree.ts'
import { isWrite, lastAssignment, lastWrite, newestOf, type Timestamped } from './rule/writes.ts'

// Answers questions about the merge metadata of an entry, for history and status.

/**
 * Returns the last write of an entry; with a name, the last one that has set that top-level field or a part of it.
 * For a tombstone it is the delete, since later changes have lost to that.
 */
export function lastWriteIn(entry: Entry, name?: string): Timestamped {
  const version = versionIn(entry)
  if (entry.data === null) return version.whole
  if (name === undefined) {
    const last = lastWrite(version)
    if (!isDerived(last)) return last
    const { stamp, author } = lastWriteBeforeMigration(version)!
    return { stamp, author: { ...author, by: author.by ?? last.author.by } }
  }
  const within = [...version.fields].filter(([key]) => namesOf(key)[0] === name)
  return newestOf(within.map(([, { assignment }]) => assignment)) ?? version.whole
}

/** True if a migration has made the last write of an entry. */
export function endsWithDerivedWrite(entry: Entry): boolean {
  return entry.data !== null && isDerived(lastWrite(versionIn(entry)))
}

/** True if nothing but a migration has changed an entry since its whole write. */
export function isUnpatched(entry: Entry): boolean {
  if (entry.members === undefined) return true
  const version = versionIn(entry)
  return lastWriteBeforeMigration(version) === version.whole
}

/** Finds a field of a query, such as `place.street`, that a migration on any node has retired from an entry. */
export function retiredFieldIn(entry: Entry, fields: readonly string[]): string | undefined {
  if (entry.members === undefined || fields.length === 0) return undefined
  const version = versionIn(entry)
  const isRetired = (key: string) =>
    lastAssignment(version, key).author.origin.startsWith(RETIRED_ORIGIN)
  return fields.find((field) =>
    [fieldKey(field), retirementMarker(fieldKey(field))].some(isRetired),
  )
}

/** Lists the whole write of an entry, and the writes that have set a field since. */
export function assignmentsIn(entry: Entry): Timestamped[] {
  const { whole, fields } = versionIn(entry)
  return [whole, ...[...fields.values()].flatMap(({ assignment }) => assignment ?? [])]
}

/**
 * Finds the newest write in a received version that this node made or accepted from a client, but no longer had. The
 * node has then lost data, as by a restore.
 */
export function returnedWrite(
  nodeId: string,
  entry: Entry,
  before: Entry | undefined,
): Timestamped | undefined {
  const own = assignmentsIn(entry).filter(({ author: { origin, via = origin } }) => via === nodeId)
  if (own.length === 0) return undefined
  const had = new Set(before && assignmentsIn(before).map(({ stamp }) => stamp))
  return newestOf(own.filter(({ stamp }) => !had.has(stamp)))
}

/** Lists the counters that may lack an addition, or have one twice. */
export function doubtfulCounts(entry: Entry): string[] {
  const { fields, pages } = versionIn(entry)
  const inexact = new Set(talliesIn(pages).flatMap((each) => (each.isInexact ? each.field : [])))
  return [...fields].flatMap(([key, { doubted }]) =>
    doubted || inexact.has(key) ? dotted(key) : [],
  )
}

/**
 * Returns the newest whole write or assignment of an entry that `before` lacks; undefined if only additions are new.
 */
export function newEditIn(entry: Entry, before: Entry): Timestamped | undefined {
  const [{ whole, fields }, old] = [versionIn(entry), versionIn(before)]
  const assignments = [...fields].map(([key, { assignment }]) =>
    assignment && (isDerived(assignment) || isWrite(old.fields.get(key)?.assignment, assignment))
      ? undefined
      : assignment,
  )
  return newestOf<Timestamped>([...assignments, isWrite(old.whole, whole) ? undefined : whole])
}

/** A change of one field, as history lists it. */
interface Listed extends Timestamped {
  readonly name: string
}

/**
 * Lists the last assignment of each changed field, and its last addition since.
 * @param shown the data that a read filter shows, if there is one. Fields that it hides are left out.
 */
export function fieldChangesIn(entry: Entry, shown?: string) {
  const values = new FieldTree(shown ?? entry.data)
  const changes: (Listed & { change: 'set' | 'added' | 'removed' })[] = []
  for (const [key, { assignment, added }] of versionIn(entry).fields) {
    const [name, isThere] = [dotted(key), values.has(key)]
    if (shown !== undefined && !isThere) continue
    if (key.startsWith(CHECKSUM_PREFIX) && assignment?.author.origin === RETIRED_ORIGIN) continue
    if (assignment) changes.push({ name, change: isThere ? 'set' : 'removed', ...assignment })
    if (added) changes.push({ name, change: 'added', ...added })
  }
  return changes
}

/**
 * Lists the additions that nodes accepted last.
 * @param shown the data that a read filter shows, if there is one. Fields that it hides or changes are left out.
 */
export function additionsIn(entry: Entry, limit: number, shown?: string) {
  const { pages, object } = versionIn(entry)
  const additions: (Listed & { amount: string })[] = []
  if (pages.length === 0) return additions
  const [stored, values] = [new FieldTree(object), new FieldTree(shown ?? object)]
  for (const row of ledgerIn(pages, startsOf(pages).at(-limit)).rows.toReversed()) {
    const write = { stamp: row.stamp, author: authorOf(row) }
    for (const [key, amount] of amountsOf(row))
      if (amount !== 0n && values.get(key) === stored.get(key))
        additions.push({ name: dotted(key), amount: amountText(amount), ...write })
    if (additions.length >= limit) break
  }
  return additions.slice(0, limit)
}
