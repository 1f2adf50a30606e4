import { type Entry, timestampOf } from '../entry.ts'
import { NS_PER_MS } from '../env.ts'
import type { HybridClock } from '../hlc.ts'
import { alignedShift, competingWrites } from './device-writes.ts'
import type { Edit } from './rule/addition.ts'

// A device's time may lag behind the node's. A write that it sends at once must still follow all writes that had
// finished before, as that of a client without offline storage does.

/** An older write has hung on a silent connection. Raising it would erase the work that was done meanwhile. */
const MAX_AGE_NS = 10_000n * NS_PER_MS

interface SentWrite {
  readonly stamp: bigint
  readonly place?: { readonly immediate?: boolean | undefined } | undefined
}

/** True if a write counts as made at its arrival, and not at its timestamp. */
export function isImmediate({ place, stamp }: SentWrite, now: bigint): boolean {
  return place?.immediate === true && now - stamp <= MAX_AGE_NS
}

/** True if an immediate write that is dated about `stamp` can have got the timestamp `raised`. */
export function mayBeRaisedFrom(stamp: bigint, raised: bigint): boolean {
  return raised - stamp <= MAX_AGE_NS
}

/**
 * Finds the timestamp just above the stored writes that an immediate write competes with; undefined if its own will do.
 * Any higher one could beat the device's next write, should that reach another node after a failover.
 * @param edit returns undefined for a write of the whole entry
 */
export function findTimestampAbove(
  stored: Entry,
  edit: () => Edit | undefined,
  stamp: bigint,
  clock: HybridClock,
): bigint | undefined {
  if (timestampOf(stored) < stamp) return undefined
  const later = competingWrites(stored, edit(), stamp - 1n).map((write) => write.stamp)
  // The rules for wrong clocks decide against a write from the future.
  if (later.length === 0 || later.some((each) => clock.isAhead(each))) return undefined
  const last = later.reduce((a, b) => (a > b ? a : b))
  // By an aligned shift, another node recognises the write if the device repeats it there.
  return stamp + alignedShift(last + 1n - stamp)
}
