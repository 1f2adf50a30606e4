import { type Entry, timestampOf } from '../entry.ts'
import { pagesIn } from './encoding/head.ts'
import type { Version } from './encoding/paged.ts'
import {
  haveSameTallies,
  idRangesIn,
  ledgerIn,
  ledgerUpTo,
  type Pages,
  pagesOf,
  talliesIn,
} from './encoding/pages.ts'
import { mergedEntry, versionIn } from './entries.ts'
import { intoTallies, isVoid, type Ledger, NO_LEDGER, union } from './rule/ledger.ts'
import {
  above,
  keyOfTally,
  lastTimestamp,
  mergeOldSteps,
  sumOf,
  type Tally,
  tallyKey,
} from './rule/tally.ts'
import { withoutAdditions } from './rule/version.ts'
import { lastAssignment } from './rule/writes.ts'

// A tally can't tell which of its additions came after a counter reset that arrives late. The node that accepted them
// can: it keeps the rows of each fold, with the tallies that they went into. So the folds of a tally form a chain.

/** A change of an entry. */
export interface EntryChange {
  readonly before: Entry | undefined
  readonly entry: Entry
}

/** Returns the fold to keep if a change has folded rows of this node from after the horizon. */
export function foldIn(change: EntryChange, nodeId: string, horizon: bigint): Pages | undefined {
  if (change.before === undefined || ownTalliesAfter(change, nodeId).length === 0) return undefined
  const fold = foldBetween(versionIn(change.before), versionIn(change.entry), nodeId)
  return fold.rows.some(({ serial }) => serial >= horizon) ? pagesOf(fold) : undefined
}

/**
 * Returns the changed entry, after recounting this node's tallies that a late counter reset has made inexact.
 * @param folds reads the entry's folds, newest first
 */
export async function recountedMergeMetadata(
  change: EntryChange,
  nodeId: string,
  folds: () => AsyncIterable<Pages>,
): Promise<Entry> {
  const { entry } = change
  const inexact = ownTalliesAfter(change, nodeId).filter(({ isInexact }) => isInexact)
  if (inexact.length === 0) return entry
  const version = versionIn(entry)
  const next = await recounted(version, inexact, folds())
  return next === version ? entry : mergedEntry(entry.path, next, timestampOf(entry) + 1n)
}

/** Lists the tallies of this node, if any tally has changed. */
function ownTalliesAfter({ before, entry }: EntryChange, nodeId: string): Tally[] {
  if (before && haveSameTallies(pagesIn(before), pagesIn(entry))) return []
  return talliesIn(pagesIn(entry)).filter(({ author }) => author.origin === nodeId)
}

/** Returns the rows of a node that `after` has folded, and their tallies as they were `before`. */
function foldBetween(before: Version, after: Version, nodeId: string): Ledger {
  const own = byKey(talliesIn(after.pages).filter(({ author }) => author.origin === nodeId))
  const reach = [...own.values()].reduce((most, { serial }) => (serial > most ? serial : most), 0n)
  const old = ledgerUpTo(before.pages, reach)
  const rows = old.rows.filter(({ source, serial, fields }) =>
    fields.split('\t').some((key) => serial <= (own.get(tallyKey(source, key))?.serial ?? -1n)),
  )
  const fold = {
    tallies: old.tallies.filter((tally) => own.has(keyOfTally(tally))),
    rows: rows.map((row) => ({ ...row, id: 0n, writer: '' })),
  }
  // Leave a gap in the chain if the peer that folded knew more of these rows, as after a disk was put back.
  const floorOf = (field: string) => lastAssignment(after, field).stamp
  const addsUp = intoTallies(union(fold, NO_LEDGER, floorOf), Infinity).tallies.every((tally) => {
    const real = own.get(keyOfTally(tally)) ?? tally
    return (
      real.isInexact === true ||
      tally.isInexact === true ||
      sumOf(tally.steps) === sumOf(real.steps)
    )
  })
  const wasVoided = idRangesIn(after.pages).some(({ source, voided }) =>
    rows.some((row) => row.serial === voided && row.source === source && !isVoid(row)),
  )
  return addsUp && !wasVoided ? fold : NO_LEDGER
}

/**
 * Makes inexact tallies of a version exact again. Leaves those whose chain has a gap.
 * @param folds those of the entry, newest first
 */
async function recounted(
  version: Version,
  inexact: readonly Tally[],
  folds: AsyncIterable<Pages>,
): Promise<Version> {
  const chains = new Set(inexact.map((rest) => ({ rest, found: emptied(rest) })))
  const exact = new Map<string, Tally>()
  for await (const fold of folds) {
    const { tallies, rows } = ledgerIn(fold)
    const earlier = byKey(tallies)
    const parts = byKey(intoTallies({ tallies: [], rows }, Infinity, Infinity).tallies)
    for (const chain of chains) {
      const key = keyOfTally(chain.rest)
      const [start, part] = [earlier.get(key), parts.get(key)]
      if (part === undefined || !isLink(chain.rest, part, start)) continue
      const floor = lastAssignment(version, part.field).stamp
      const rest = start && above(start, floor)
      const known = [chain.found, above(part, floor), rest?.isInexact ? undefined : rest]
      chain.found = mergeOldSteps({
        ...chain.found,
        steps: known.flatMap((each) => each?.steps ?? []),
      })
      if (rest?.isInexact) chain.rest = rest
      else {
        exact.set(key, chain.found)
        chains.delete(chain)
      }
    }
    if (chains.size === 0) break
  }
  return exact.size === 0 ? version : withTallies(version, exact)
}

/** True if `part` on top of `start` has made the tally. The timestamps differ if a clock was corrected since. */
function isLink(tally: Tally, part: Tally, start = part): boolean {
  const last = lastTimestamp(start) > lastTimestamp(part) ? start : part
  return part.serial === tally.serial && lastTimestamp(last) === lastTimestamp(tally)
}

function emptied(tally: Tally): Tally {
  return { ...tally, steps: [], isInexact: false }
}

function byKey(tallies: readonly Tally[]): Map<string, Tally> {
  return new Map(tallies.map((tally) => [keyOfTally(tally), tally]))
}

function withTallies(version: Version, exact: ReadonlyMap<string, Tally>): Version {
  const ledger = ledgerIn(version.pages)
  const tallies = ledger.tallies.map((tally) => exact.get(keyOfTally(tally)) ?? tally)
  const tree = withoutAdditions({ ...version, ledger: { tallies: ledger.tallies, rows: [] } })
  for (const { field, steps } of tallies) tree.add(field, sumOf(steps))
  return { ...version, pages: pagesOf({ ...ledger, tallies }), object: tree.text }
}
