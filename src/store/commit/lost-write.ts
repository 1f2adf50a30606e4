import { type Entry, timestampOf } from '../../core/entry.ts'
import type { VersionHistory } from '../history/version-history.ts'
import type { HistoryChange } from '../history/change.ts'
import type { Delivered, Delivery } from '../entry-store.ts'
import { type StoredVersion, visible } from '../stored-version.ts'
import { type Hand, versionOf } from './outcome.ts'

/** The number of kept versions in which the value of a deleted entry is sought. */
const SOUGHT_VERSIONS = 20

interface Delivering {
  readonly delivery: Delivery
  readonly hand: Hand
  readonly held: StoredVersion
  readonly outcome: Delivered['outcome']
}

/**
 * Builds the history version for an offline client's write that lost, wholly or in part; otherwise undefined. A change
 * to a deleted entry is applied to the last value that is kept, so that restoring it brings back all of it.
 * @param staged the changes to histories in this commit
 */
export function lostVersion(
  { delivery: { path, edit, lost }, hand, held, outcome }: Delivering,
  archive: VersionHistory,
  staged: readonly HistoryChange[],
): Entry | undefined {
  let base = visible(held)
  const meetsDelete = base === undefined && edit !== undefined
  // A change that is later than the delete is refused, not overruled. It has lost all the same.
  if (outcome !== 'overruled' && outcome !== 'partly' && !(meetsDelete && outcome === 'left'))
    return undefined
  if (meetsDelete) {
    const kept = [
      ...staged
        .flatMap((each) => (each.does === 'keep' && each.path === path ? each : []))
        .reverse(),
      ...archive.page(path, held, { limit: SOUGHT_VERSIONS }).versions,
    ].filter(({ entry }) => entry.data !== null)
    // A client retries a refused write under a new id, with the same timestamp.
    if (kept.some(({ entry }) => timestampOf(entry) === hand.stamp)) return undefined
    const known = kept.find(
      ({ kind, entry }) => kind !== 'overruled' || entry.origin === hand.origin,
    )
    base = (known ?? kept[0])?.entry ?? versionOf(path, undefined, '{}', hand)
  }
  const data = lost?.(base)
  return data === undefined ? undefined : versionOf(path, undefined, data, hand)
}
