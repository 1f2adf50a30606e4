import { authorTuple, entryTuple, type Packable } from '../../codec.ts'
import type { Entry } from '../../entry.ts'
import { isFormat4, pagesIn } from '../encoding/head.ts'
import { checksumOf, ledgerIn, startsOf, talliesIn } from '../encoding/pages.ts'
import { inFormat4 } from '../entries.ts'
import { intoTallies, type Ledger } from '../rule/ledger.ts'

const MAX_FOLDS = 1024
const UNFOLDED_PAGES = 3
const FOLDED_STEPS = 32

/** The tallies of the pages before `end`. */
interface Fold {
  readonly end: number
  readonly checksum: number
  readonly tallies: Ledger['tallies']
}

/**
 * Encodes entries for a store that servers of format 4 may share. They find merge metadata of their format in the usual
 * field. The original ones follow in a field that they ignore, and drop when they write the entry.
 */
export class SharedTuples {
  /** The folds of the paths that were last encoded. */
  readonly #folds = new Map<string, Fold>()
  /** Keeps conversions, since a commit encodes its entries several times. */
  readonly #converted = new WeakMap<Entry, Entry>()

  readonly of = (entry: Entry): Packable[] => {
    if (entry.members === undefined || isFormat4(entry)) return entryTuple(entry)
    const converted = this.#converted.get(entry) ?? inFormat4(entry, this.#shortLedger(entry))
    this.#converted.set(entry, converted)
    const { path, created, updated, origin, data, overrules = false, members } = entry
    // Pack `undefined` for a flat copy, since they refuse null.
    const copy = converted.members as Packable
    return [path, created, updated, origin, data, overrules, authorTuple(entry), copy, members]
  }

  /** Folds all but the last pages of a ledger. Goes on from the last fold, or each addition would decode all rows. */
  #shortLedger(entry: Entry): Ledger {
    const [pages, folds] = [pagesIn(entry), this.#folds]
    const end = startsOf(pages).at(-UNFOLDED_PAGES)
    if (!end) return ledgerIn(pages)
    let fold = folds.get(entry.path)
    if (!fold || fold.end > pages.length || fold.checksum !== checksumOf(pages, fold.end))
      fold = { end: 0, checksum: 0, tallies: talliesIn(pages) }
    if (fold.end < end) {
      const { rows } = ledgerIn(pages.subarray(0, end), fold.end)
      const { tallies } = intoTallies({ tallies: fold.tallies, rows }, Infinity, FOLDED_STEPS)
      fold = { end, checksum: checksumOf(pages, end), tallies }
    }
    folds.delete(entry.path)
    if (folds.set(entry.path, fold).size > MAX_FOLDS) folds.delete(folds.keys().next().value!)
    return { tallies: fold.tallies, rows: ledgerIn(pages, fold.end).rows }
  }
}
