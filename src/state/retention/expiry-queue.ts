import { type Entry, stampOf } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import type { Limit } from './limit.ts'

/** The most entries that one commit evicts. */
export const MAX_EVICTIONS = 500

/** A retention rule for a path or glob: either a maximum number of entries, or a time to live. */
export interface Retention {
  readonly limit?: Limit
  readonly ttlMs?: number
}

/** Visits all entries that a retention rule applies to. */
export type Visit = (visitor: (entry: Entry) => void) => Promise<unknown>

/** An entry to evict. The eviction is skipped if the stored entry no longer matches `created` or `stamp`. */
export interface Eviction {
  readonly path: string
  readonly created?: bigint
  readonly stamp?: bigint
}

/** Finds the entries that exceed a filter's limit or TTL. Times are nanoseconds since the epoch. */
export interface ExpiryQueue {
  /** The number of entries tracked for expiry; always 0 in an implementation that scans the store instead. */
  readonly size: number
  /** The time at which the next entry expires, as computed by the last call of {@link ExpiryQueue.due}. */
  readonly soonest: bigint | undefined
  changed(path: string, after: Entry | undefined): void
  evicted?(eviction: Eviction): void
  /**
   * Lists the next batch of entries to evict.
   * @param count the maximum number of entries that may remain stored
   * @returns the batch and two flags. `more` is true if further batches are waiting. `advances` is true if calling
   * `due` again returns the following batch, even when this batch could not be evicted.
   */
  due(
    now: bigint,
    count: number,
  ): Promise<{ evictions: Eviction[]; more: boolean; advances?: boolean }>
}

/** The time at which an entry expires; undefined if it never does. */
export function expiryOf(entry: Entry, { limit, ttlMs }: Retention): bigint | undefined {
  return ttlMs === undefined
    ? expiryByAge(entry, limit!)
    : stampOf(entry) + BigInt(ttlMs) * NS_PER_MS
}

export function expiryByAge({ created }: Pick<Entry, 'created'>, { maxAgeMs }: Limit) {
  return maxAgeMs === undefined ? undefined : created + BigInt(maxAgeMs) * NS_PER_MS
}
