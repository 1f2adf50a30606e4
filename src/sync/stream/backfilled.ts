import { mayBeBackfilled } from '../../core/merge/merge.ts'
import type { SequencedEntry } from '../../store/store.ts'
import { JOINED } from '../../store/stored-version.ts'

/** True if a version may be the backfill of one that peers had. Its new sequence number then hides that they had it. */
export function isBackfillOfShared({ entry, from }: SequencedEntry): boolean {
  return from === JOINED && mayBeBackfilled(entry)
}
