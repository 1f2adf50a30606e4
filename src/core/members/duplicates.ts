import { type Entry, stampOf } from '../entry.ts'
import { paged, plain } from './encoding/paged.ts'
import { mergedEntry, versionIn } from './entries.ts'
import type { AdditionRow } from './rule/ledger.ts'
import { withVoided } from './rule/version.ts'

/** Makes the entry in which these rows count no more. */
export function withVoidedRows(entry: Entry, repeats: readonly AdditionRow[]): Entry {
  const version = paged(withVoided(plain(versionIn(entry)), repeats))
  return mergedEntry(entry.path, version, stampOf(entry) + 1n)
}
