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
