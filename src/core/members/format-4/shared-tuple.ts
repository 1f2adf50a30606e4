import { authorTuple, entryTuple, type Packable } from '../../codec.ts'
import type { Entry } from '../../entry.ts'
import { isFormat4, pagesIn } from '../encoding/head.ts'
import { inFormat4 } from '../entries.ts'
import { folded, type Ledger } from '../rule/ledger.ts'
import { checksumOf, ledgerIn, startsOf, talliesIn } from '../encoding/pages.ts'

/** The tallies of the pages before `end`, for the paths that were last encoded. */
const folds = new Map<string, { end: number; checksum: number; tallies: Ledger['tallies'] }>()
const MAX_FOLDS = 1024
const UNFOLDED_PAGES = 3
const FOLDED_STEPS = 32

/** Keeps conversions, since a commit encodes its entries several times. */
const converted = new WeakMap<Entry, Entry>()

/**
 * Encodes an entry for a store that servers of format 4 may share. They find members of their format in the usual
 * field. The original ones follow in a field that they ignore, and drop when they write the entry.
 */
export function sharedTuple(entry: Entry): Packable[] {
  if (entry.members === undefined || isFormat4(entry)) return entryTuple(entry)
  if (!converted.has(entry)) converted.set(entry, inFormat4(entry, shortLedger(entry)))
  const { path, created, updated, origin, data, overrules = false } = entry
  // Pack `undefined` for a flat copy, since they refuse null.
  const copy = converted.get(entry)!.members as Packable
  return [path, created, updated, origin, data, overrules, authorTuple(entry), copy, entry.members]
}

/** Folds all but the last pages of a ledger. Goes on from the last fold, or each addition would decode all rows. */
function shortLedger(entry: Entry): Ledger {
  const pages = pagesIn(entry)
  const end = startsOf(pages).at(-UNFOLDED_PAGES)
  if (!end) return ledgerIn(pages)
  let fold = folds.get(entry.path)
  if (!fold || fold.end > pages.length || fold.checksum !== checksumOf(pages, fold.end))
    fold = { end: 0, checksum: 0, tallies: talliesIn(pages) }
  if (fold.end < end) {
    const { rows } = ledgerIn(pages.subarray(0, end), fold.end)
    const { tallies } = folded({ tallies: fold.tallies, rows }, Infinity, FOLDED_STEPS)
    fold = { end, checksum: checksumOf(pages, end), tallies }
  }
  folds.delete(entry.path)
  if (folds.set(entry.path, fold).size > MAX_FOLDS) folds.delete(folds.keys().next().value!)
  return { tallies: fold.tallies, rows: ledgerIn(pages, fold.end).rows }
}
