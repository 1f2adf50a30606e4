/** Retention limits on the number and age of the entries that match a path pattern. */
export interface Limit {
  /**
   * The maximum number of entries to keep in each folder, such as each room of a chat: an integer of at least 1.
   * Default: no limit.
   */
  readonly count?: number
  /** A dynamic alternative to `count`: a function that returns the current maximum number of entries to keep. */
  readonly countOf?: () => number
  /** The maximum time since an entry's creation, in milliseconds. Default: no limit. */
  readonly maxAgeMs?: number
  /** The entries to keep: the newest or the oldest, by creation time. The path breaks ties. Default `newest`. */
  readonly keep?: 'newest' | 'oldest'
  /** The minimum interval between sweeps for expired entries, in milliseconds. Default 10,000. */
  readonly cleanupIntervalMs?: number
}

/** A retention rule: either a limit on the number and age of entries, or a time to live. */
export interface Retention {
  readonly limit?: Limit
  readonly ttlMs?: number
}

/** One retention rule of a filter: its `limit` or its `ttlMs`. */
export interface RetentionRule {
  readonly part: keyof Retention
  readonly pattern: string
  readonly retention: Retention
  /** True if this rule applies to `path`; false if a more specific rule takes precedence. */
  readonly holds: (path: string) => boolean
}
