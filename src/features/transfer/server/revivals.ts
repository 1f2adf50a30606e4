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
  if (store.purgedSeq === 0 && store.horizons().every(({ stamp }) => stamp === 0n)) return []
  const dates = await store.datePurges(entries.map(({ path }) => path))
  const { undated } = dates
  const horizons = new Patterns<{ pattern: string; stamp: bigint }>()
  // Horizons are dated only for shared paths, and only once the node has a peer.
  for (const { key, stamp, seq } of store.horizons())
    horizons.add({ pattern: key, stamp: stamp === 0n && seq > 0 ? undated : stamp })
  const mayBeUndated = (entry: Entry): boolean => {
    if (timestampOf(entry) > undated) return false
    const matching = [...horizons.matching(entry.path)]
    return matching.length === 0 || matching.some(({ stamp }) => entry.created <= stamp)
  }
  const old = entries.filter(
    (entry) => entry.created <= dates.newestAt(entry.path) || mayBeUndated(entry),
  )
  const found: Entry[] = []
  await slice.each(old, async (entry) => {
    if ((await store.newest(entry.path)) === undefined) found.push(entry)
  })
  return found
}
