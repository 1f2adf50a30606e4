import { type Entry, stampOf } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'

/** The most entries that one step removes. */
export const MAX_REMOVED_PER_STEP = 500

/** Limits on the number and age of a filter's entries. */
export interface Limit {
  /** The most entries; whole, from 1 on. Default: no limit. */
  readonly count?: number
  /** A dynamic `count`, called at each check. */
  readonly countOf?: () => number
  /** The maximum time since an entry's creation, in milliseconds. Default: no limit. */
  readonly maxAgeMs?: number
  /** The entries to keep, by time of creation; ties by path. Default `newest`. */
  readonly keep?: 'newest' | 'oldest'
  /** @deprecated `desc` means `keep: 'newest'`, and `asc` means `keep: 'oldest'`; `keep` counts where both are given. */
  readonly order?: 'asc' | 'desc'
  /** The minimum interval between sweeps for expired entries, in milliseconds. Default 10,000. */
  readonly cleanupIntervalMs?: number
}

/** The retention settings of a filter. */
export interface Retention {
  readonly limit?: Limit
  readonly ttlMs?: number
}

/** True if the entries created first stay. */
export function keepsOldest({ keep, order }: Limit): boolean {
  return keep === undefined ? order === 'asc' : keep === 'oldest'
}

/** The entry's expiry in nanoseconds since the epoch; undefined if it never expires. */
export function endOf(entry: Entry, { limit, ttlMs }: Retention): bigint | undefined {
  const ends: bigint[] = []
  if (limit?.maxAgeMs !== undefined) ends.push(endOfAge(entry.created, limit.maxAgeMs))
  if (ttlMs !== undefined) ends.push(stampOf(entry) + toNs(ttlMs))
  if (ends.length === 0) return undefined
  return ends.reduce((a, b) => (a < b ? a : b))
}

/** The expiry by `maxAgeMs` alone, in nanoseconds since the epoch. */
export function endOfAge(created: bigint, maxAgeMs: number): bigint {
  return created + toNs(maxAgeMs)
}

function toNs(ms: number): bigint {
  return BigInt(ms) * NS_PER_MS
}
