import { type Entry, timestampOf } from '../entry.ts'
import { pagesIn } from './encoding/head.ts'
import { paged, plain } from './encoding/paged.ts'
import { commonLength, ledgerIn, rowWith } from './encoding/pages.ts'
import { mergedEntry, versionIn } from './entries.ts'
import { type AdditionRow, amountsOf, isKeyed, isVoid } from './rule/ledger.ts'
import { withVoided } from './rule/version.ts'
import { inDoubt } from './rule/writes.ts'

// Helpers for a store to detect retries of additions by their idempotency keys.

/** An addition that was accepted under a key. */
export type KeyedAddition = Pick<AdditionRow, 'id' | 'serial'>

/** Finds the addition with an id in an entry's ledger. It has no amounts if it is void. */
export function additionWithId(entry: Entry, id: bigint) {
  const row = rowWith(pagesIn(entry), id)
  return row && { serial: row.serial, amounts: isVoid(row) ? [] : amountsOf(row) }
}

/** Lists the rows with keys that a peer's version has, apart from most of those that `stored` has too. */
export function keyedRowsIn(offered: Entry, stored: Entry | undefined): AdditionRow[] {
  const pages = pagesIn(offered)
  return ledgerIn(pages, stored && commonLength(pages, pagesIn(stored))).rows.filter(isKeyed)
}

/**
 * Settles the rows of a peer's version whose keys this node has seen in other rows. The later use must not count. If
 * that is the known one and its row is gone, it may have folded, and then the counter is uncertain.
 */
export function withoutRetries(
  offered: Entry,
  stored: Entry | undefined,
  repeats: readonly (readonly [row: AdditionRow, known: KeyedAddition])[],
): Entry {
  const retries: AdditionRow[] = []
  let doubt = 0n
  for (const [row, { serial }] of repeats) {
    if (isVoid(row)) continue
    if (row.serial > serial) retries.push(row)
    else if (serial > doubt && stored?.members && !additionWithId(stored, row.id)) doubt = serial
  }
  if (retries.length === 0 && doubt === 0n) return offered
  const version = inDoubt(paged(withVoided(plain(versionIn(offered)), retries)), doubt)
  return mergedEntry(offered.path, version, timestampOf(offered) + 1n)
}
