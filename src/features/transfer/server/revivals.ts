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
  // Horizons are dated only for shared paths, and only once the node has a peer.
  const undated = store.purgedSeq ? store.lastStampAtStart : 0n
  for (const { key, stamp, seq } of store.horizons())
    horizons.add({ pattern: key, stamp: stamp === 0n && seq > 0 ? undated : stamp })
  const isBelowHorizon = ({ path, created }: Entry): boolean => {
    const matching = [...horizons.matching(path)]
    return matching.length > 0 ? matching.some(({ stamp }) => created <= stamp) : created <= undated
  }
  // An entry from after the start may be of another data directory of this node, so its own path decides.
  const recent = entries.filter(
    (entry) => !predatesStart(entry, store) && (store.purgedSeq > 0 || isBelowHorizon(entry)),
  )
  const purgedAt = recent.length > 0 && (await store.datePurges?.(recent.map(({ path }) => path)))
  const dated = new Set(recent)
  const old = entries.filter((entry) =>
    purgedAt && dated.has(entry) ? entry.created <= purgedAt(entry.path) : isBelowHorizon(entry),
  )
  const found: Entry[] = []
  await slice.each(old, async (entry) => {
    if ((await store.newest(entry.path)) === undefined) found.push(entry)
  })
  return found
}

function predatesStart(entry: Entry, store: Store): boolean {
  return timestampOf(entry) <= store.lastStampAtStart
}
