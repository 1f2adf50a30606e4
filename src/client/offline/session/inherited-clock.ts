import { DEFAULT_MAX_CLOCK_DRIFT_MS } from '../../../core/hlc.ts'
import type { Platform } from '../../platform.ts'
import type { InheritedClock } from '../outbox/timestamps.ts'
import { CLIENT_KEY } from '../storage/schema.ts'
import { ownerOf, reserverOf } from './storage-map.ts'
import type { Storages } from './storages.ts'

/**
 * Reads the clock by which a new token dates its writes. They may join any known user's outbox, where they must sort
 * after the waiting ones.
 * @param previous the storage that this client had open before
 */
export async function inheritedClock(
  platform: Platform,
  { map, all }: Storages,
  previous: string | undefined,
): Promise<InheritedClock> {
  const limit = BigInt(platform.nowMs() + DEFAULT_MAX_CLOCK_DRIFT_MS) * 1_000_000n
  const clocks: (InheritedClock & { name: string })[] = []
  for (const { name, storage } of all) {
    // Another user's broken storage must not keep this one from writing.
    const record = await storage
      .read(['record'], ({ client }) => client.get(CLIENT_KEY))
      .catch(() => undefined)
    // A user who was last here under a wrong clock would misdate the writes of all others.
    if (record && (name === previous || record.mark - record.offset < limit))
      clocks.push({ ...record, name })
  }
  clocks.sort((a, b) => Number(b.mark - a.mark))
  const measured = clocks.filter(({ name }) => ownerOf(map, name))
  const source = measured.find(({ name }) => name === previous) ?? measured[0]
  const offset = source?.offset ?? 0n
  // A token that no node has seen may have written by the uncorrected clock.
  const newest = clocks.find(
    ({ name, mark }) =>
      mark - offset < limit || (name === previous && (ownerOf(map, name) ?? reserverOf(map, name))),
  )
  return { mark: newest?.mark ?? 0n, offset }
}
