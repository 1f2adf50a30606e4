/** Says which paths keep a history. The first matching pattern applies. */
export type HistoryRules = readonly (readonly [pattern: string, isKept: boolean])[]

export interface HistoryPolicy {
  /** Lets the store record since when each path has a history. Without it, a revert deletes nothing. */
  readonly rules?: HistoryRules
  /** False if no path keeps a history. */
  readonly keepsSome: boolean
  /** Returns how many earlier versions of the path to keep. */
  versions(path: string): number
  /** The greatest age of a kept version in nanoseconds; undefined for no limit. */
  maxAgeNs(path: string): bigint | undefined
  /** True if a retention rule expires entries at the path. Their history is removed with them. */
  expires(path: string): boolean
}

export const NO_HISTORY: HistoryPolicy = {
  keepsSome: false,
  versions: () => 0,
  maxAgeNs: () => undefined,
  expires: () => false,
}

export const MAX_HISTORY_VERSIONS = 1000

/** Size limit of one path's history. The newest version is kept even if it is larger. */
export const MAX_HISTORY_BYTES = 32 * 1024 * 1024

/** Maximum number of deleted paths that keep their history. The oldest deletes are dropped first. */
export const MAX_GONE_PATHS = 100_000
