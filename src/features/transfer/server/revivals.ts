import { type Entry, timestampOf } from '../../../core/entry.ts'
import { Patterns } from '../../../core/patterns.ts'
import type { TimeSlice } from '../../../core/time-slice.ts'
import type { Store } from '../../../store/store.ts'

/** Finds the imported entries that the store lacks, and whose tombstones it may have purged. */
export async function possibleRevivals(
  entries: readonly Entry[],
  store: Store,
  slice: TimeSlice,
): Promise<Entry[]> {
  const horizons = new Patterns<{ pattern: string; stamp: bigint }>()
  // Purges are dated only for shared paths, and only once the node has a peer.
  const undated = store.purgedSeq ? store.lastStampAtStart : 0n
  for (const { key, stamp, seq } of store.horizons())
    horizons.add({ pattern: key, stamp: stamp === 0n && seq > 0 ? undated : stamp })
  const found: Entry[] = []
  const old = entries.filter(({ path, created }) => {
    const matching = [...horizons.matching(path)]
    return matching.length > 0 ? matching.some(({ stamp }) => created <= stamp) : created <= undated
  })
  await slice.each(old, async (entry) => {
    if ((await store.newest(entry.path)) === undefined) found.push(entry)
  })
  return found
}

/** False for an entry that was written after the store last ran, as on another data directory of the same node. */
export function predatesStart(entry: Entry, store: Store): boolean {
  return timestampOf(entry) <= store.lastStampAtStart
}
