import { isGlob, matches } from '../../../core/path.ts'
import type { PendingWrite } from '../../writes.ts'
import { partsOf } from '../parts.ts'
import type { SetAsideRow } from '../storage/schema.ts'

/** Finds the versions that pending sets and deletes replace, and returns their rows with `editedUntil`, by key. */
export function editedAmong(
  rows: readonly SetAsideRow[],
  pending: readonly PendingWrite[],
): Map<string, SetAsideRow> {
  const byPath = new Map(rows.map((row) => [row.path, row]))
  const edited = new Map<string, SetAsideRow>()
  for (const { kind, path, stamp, setBack = 0n } of pending.flatMap(partsOf)) {
    if (kind !== 'set' && kind !== 'delete') continue
    const replaced = isGlob(path)
      ? rows.filter((row) => matches(path, row.path))
      : [byPath.get(path)]
    for (const row of replaced)
      if (row) edited.set(row.key, { ...row, editedUntil: `${stamp + setBack}` })
  }
  return edited
}
