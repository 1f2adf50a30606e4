import { timestampOf, tombstone } from '../core/entry.ts'
import type { Change } from './entry-store.ts'
import type { StoredVersion } from './stored-version.ts'

/**
 * Describes the eviction of a version to listeners. It keeps its sequence number, since it is not in the change feed.
 */
export function evictionOf({ entry, seq }: StoredVersion): Change {
  const gone = tombstone(entry.path, timestampOf(entry), entry.origin)
  return { seq, entry: gone, before: entry, after: undefined, from: '', evicted: true }
}
