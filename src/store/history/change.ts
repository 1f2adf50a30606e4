import { type Entry, timestampOf } from '../../core/entry.ts'
import { type StoredVersion, visible } from '../stored-version.ts'
import type { KeptVersion } from '../store.ts'

export type HistoryChange =
  | {
      readonly does: 'keep'
      readonly path: string
      readonly entry: Entry
      readonly kind: KeptVersion['kind']
      /** The version that replaced `entry`, or won a conflict against it. */
      readonly by: Entry
      /**
       * Set if `entry` came from a peer and was never stored, because the local version won the conflict. The history
       * records such a version only once, even if it arrives repeatedly.
       */
      readonly offered?: true
      readonly gapUntil?: KeptVersion['gapUntil']
    }
  /** Records that a deleted path's tombstone was garbage-collected. The path's earlier versions are kept. */
  | { readonly does: 'outlive'; readonly path: string; readonly tombstone: Entry }
  | { readonly does: 'clear'; readonly path: string }
  /** A deleted path was written again, after its tombstone had been garbage-collected. */
  | { readonly does: 'return'; readonly path: string }

/**
 * Lists the versions that move into a path's history when `record` replaces `old`, oldest first.
 * @param unseen true if the new version was written without knowledge of the old one
 */
export function historyChangesOf(
  old: StoredVersion,
  record: StoredVersion,
  unseen: boolean,
): HistoryChange[] {
  const { entry: by } = record
  const { path } = by
  const leave = (entry: Entry | null, kind: KeptVersion['kind']): HistoryChange[] =>
    entry === null ? [] : [{ does: 'keep', path, entry, kind, by }]
  const wasDeferred = old.visibleEntry !== undefined
  if (record.visibleEntry !== undefined) {
    // The visible entry stays, so only a deferred version or tombstone is replaced.
    if (wasDeferred) return leave(old.entry, 'overruled')
    return old.entry.data === null ? leave(old.entry, 'superseded') : []
  }
  if (!wasDeferred) return leave(old.entry, unseen ? 'overruled' : 'superseded')
  const released = old.entry === by
  const shown = leave(old.visibleEntry, 'superseded')
  return released ? shown : [...shown, ...leave(old.entry, 'overruled')]
}

/** True if `record` is an automatic delete, such as an expiry. Its tombstone copies the entry's timestamp. */
export function isInferred(record: StoredVersion, old: StoredVersion): boolean {
  const { entry } = record
  const seen = visible(old)
  if (entry.data !== null || seen === undefined) return false
  return timestampOf(entry) === timestampOf(seen) && entry.origin === seen.origin
}
