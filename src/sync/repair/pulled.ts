import { type Entry, stampOf } from '../../core/entry.ts'
import { stampOrigin, wholeOrigin } from '../../core/members/members.ts'
import type { SequencedEntry, Write } from '../../store/store.ts'
import { JOINED } from '../../store/stored-version.ts'

// A follower's version of a pulled path is ahead if the leader has an older one, or none. The leader may have deleted
// it, or lost it. In doubt it stays, since it may be the last copy.

export interface AheadFacts {
  readonly leaderHasVersion: boolean
  /** The follower wrote this version itself, for example before the key was pulled. */
  readonly isOwnWrite: boolean
  /** The leader had all of the key at some time, and has reported no loss since. */
  readonly isMirrored: boolean
  /** The version is dated in the future. A leader that has corrected its clock has stamped it anew. */
  readonly isFutureDated: boolean
  /** The leader has purged a tombstone under the key that is at least as new as the version. */
  readonly mayBeDeleted: boolean
}

/** True if the follower gives up a version that is ahead, and takes the leader's or deletes its own. */
export function followsLeader(facts: AheadFacts): boolean {
  const { leaderHasVersion, isOwnWrite, isMirrored, isFutureDated, mayBeDeleted } = facts
  if (leaderHasVersion && isOwnWrite) return true
  // Being mirrored is not enough: a machine that is rolled back with its memory may not notice it.
  return isMirrored && (isFutureDated || (!leaderHasVersion && mayBeDeleted))
}

/** True if this node wrote the stored version, or the whole write on which later patches of others lie. */
export function isOwnWrite(
  { entry, from }: Pick<SequencedEntry, 'entry' | 'from'>,
  nodeId: string,
): boolean {
  if (from !== '') return from === JOINED && wholeOrigin(entry) === nodeId
  // An imported or released version has no sender either, but is another node's write.
  return entry.data === null || stampOrigin(entry) === nodeId || entry.via === nodeId
}

/** Builds a compare-and-set write: it stores `data` only if `version` is still the path's current version. */
export function replacementOf(version: Entry, data: string | null): Write {
  const isThere = (held: Entry | undefined): boolean =>
    version.data === null
      ? held === undefined
      : held !== undefined && stampOf(held) === stampOf(version) && held.data === version.data
  return { path: version.path, relayed: true, decide: (held) => (isThere(held) ? data : undefined) }
}

/** Deletes exactly this version. The tombstone takes its time, so that any later write of the leader wins. */
export function removalOf(version: Entry): Write {
  const isThere = (held: Entry | undefined) =>
    held !== undefined && stampOf(held) === stampOf(version)
  return {
    path: version.path,
    inferred: true,
    decide: (held) => (isThere(held) ? null : undefined),
  }
}
