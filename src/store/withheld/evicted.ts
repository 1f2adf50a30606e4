import { type Entry, timestampOf } from '../../core/entry.ts'
import { assignmentsIn, wholeTimestamp } from '../../core/merge/merge.ts'
import { matches } from '../../core/path.ts'
import type { Cutoff, MergeSource, Withheld } from '../replication.ts'
import type { StoredVersion } from '../stored-version.ts'

export function isCutOff(
  entry: Entry,
  cutoffs: readonly Cutoff[] = [],
  written = timestampOf(entry),
): boolean {
  return cutoffs.some(({ glob, stamp }) => written <= stamp && matches(glob, entry.path))
}

/**
 * True if a follower's version would replace an entry that the follower has evicted. Its writer found the path empty,
 * as in "create if missing", and this node has the only copy. A tombstone counts too: it may be all that is left of an
 * entry that was created and deleted there.
 */
export function replacesEvicted(
  offered: Entry,
  { entry: stored, from }: Pick<StoredVersion, 'entry' | 'from'>,
  { peer, evicted }: MergeSource,
  kept: Withheld | undefined,
): boolean {
  // The decision stays open even if the follower no longer announces the range, as when it shares it both ways now.
  const isUndecided = kept?.replacesEvicted === true && kept.peer === peer
  if (!isUndecided && !evicted?.length) return false
  // An overwrite keeps the creation time of the entry that its writer saw.
  if (stored.data === null || offered.created === stored.created) return false
  // After a correction here, the timestamp of the follower's version is no longer known.
  const written = from === peer ? timestampOf(stored) : stored.created
  const { origin, via = origin } = assignmentsIn(stored)[0]!.author
  const ranges =
    from === peer || via === peer ? evicted?.filter(({ isForeign }) => !isForeign) : evicted
  return (
    (isUndecided || isCutOff(stored, ranges, written)) &&
    wholeTimestamp(offered) > wholeTimestamp(stored) &&
    !isExpiryOf(stored, offered)
  )
}

/** An automatic delete has the timestamp of the version that it removes, so its node still had that version. */
function isExpiryOf(stored: Entry, offered: Entry): boolean {
  return offered.data === null && timestampOf(offered) === timestampOf(stored)
}
