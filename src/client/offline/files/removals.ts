import { filesIn } from '../../../core/file.ts'
import { isGlob, matches } from '../../../core/path.ts'
import type { PendingWrite } from '../../writes.ts'
import { mergePatched } from '../merge-patch.ts'
import type { FileRow } from '../storage/schema.ts'

/** A write has put the reference to a file into an entry, or taken it out. */
export interface ReferenceEdit {
  readonly hash: string
  readonly path: string
  readonly isRemoved: boolean
}

export type EditingWrite = Pick<PendingWrite, 'kind' | 'path' | 'data'>

/** The entries as the device shows them before the writes. */
export interface ShownEntries {
  /** Returns the data as JSON text. */
  dataAt(path: string): string | null | undefined
  pathsMatching(glob: string): Iterable<string>
}

/**
 * Lists the references that writes add and remove, in order. A reference counts as removed only if the device showed it,
 * since a write leaves alone what a read filter hides.
 */
export function findEdits(writes: readonly EditingWrite[], shown: ShownEntries): ReferenceEdit[] {
  const edits: ReferenceEdit[] = []
  const changed = new Map<string, string | undefined>()
  for (const write of writes) {
    if (write.kind === 'add') continue
    const paths = isGlob(write.path)
      ? new Set([...shown.pathsMatching(write.path), ...changed.keys()])
      : [write.path]
    for (const path of paths) {
      if (!matches(write.path, path)) continue
      const before = changed.has(path) ? changed.get(path) : shown.dataAt(path)
      const earlier = filesIn(before)
      const data =
        write.kind === 'patch' && earlier.length > 0
          ? mergePatched(JSON.parse(before!), write.data, false)
          : write.data
      const after = write.kind === 'delete' ? undefined : JSON.stringify(data)
      const remaining = filesIn(after)
      changed.set(path, after)
      for (const hash of new Set([...earlier, ...remaining]))
        if (earlier.includes(hash) !== remaining.includes(hash))
          edits.push({ hash, path, isRemoved: earlier.includes(hash) })
    }
  }
  return edits
}

/** Returns `row` itself if the edits change nothing. */
export function applyEdits(row: FileRow, edits: readonly ReferenceEdit[]): FileRow {
  const removedFrom = new Set(row.removedFrom)
  for (const { hash, path, isRemoved } of edits) {
    if (hash !== row.file.$file) continue
    if (!isRemoved) removedFrom.delete(path)
    else if (row.paths.includes(path)) removedFrom.add(path)
  }
  const next = [...removedFrom]
  return String(next) === String(row.removedFrom ?? []) ? row : { ...row, removedFrom: next }
}

/** True if this device has taken the file out of each entry into which it had put it. */
export function isReplaced({ paths, removedFrom }: FileRow): boolean {
  return paths.length > 0 && paths.every((path) => removedFrom?.includes(path))
}
