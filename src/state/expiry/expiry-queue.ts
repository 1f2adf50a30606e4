import { type Entry, timestampOf } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import type { Limit, Retention } from '../rules/limit.ts'

/** The most entries that one commit evicts. */
export const MAX_EVICTIONS = 500

/** Visits all entries that a retention rule applies to. */
export type Visit = (visitor: (entry: Entry) => void) => Promise<unknown>

/** An entry to evict. `created` or `stamp` identifies it, so that a newer entry at the same path is spared. */
export interface Eviction {
  readonly path: string
  readonly created?: bigint
  readonly stamp?: bigint
}

/** Finds the entries that exceed a filter's limit or TTL. Times are nanoseconds since the epoch. */
export interface ExpiryQueue {
  /** The time at which the next entry expires; undefined if none is known. */
  readonly soonest: bigint | undefined
  /** True if a folder has more than `count` entries. Absent if the rule does not limit their number. */
  exceeds?(count: number): boolean
  changed(path: string, after: Entry | undefined): void
  evicted?(eviction: Eviction): void
  /**
   * Lists the next batch of entries to evict.
   * @param count the most entries that may remain in each folder
   * @returns also `more`, true if further entries are due, and `advances`, true if the next call won't repeat this
   * batch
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
    : timestampOf(entry) + BigInt(ttlMs) * NS_PER_MS
}

export function expiryByAge({ created }: Pick<Entry, 'created'>, { maxAgeMs }: Limit) {
  return maxAgeMs === undefined ? undefined : created + BigInt(maxAgeMs) * NS_PER_MS
}
