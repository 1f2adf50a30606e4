/**
 * The outcome of a recovery, or of its dry run, at one path.
 *
 * - `added`, `changed`, `deleted`: the leader adopts the follower's version.
 * - `withheld`: the leader may have deleted the entry on purpose, so it waits for a decision there.
 * - `skipped`: the follower wrote the version itself.
 * - `dropped`: the follower returns to the leader's version.
 */
export const RECOVERY_OUTCOMES = [
  'added',
  'changed',
  'deleted',
  'withheld',
  'skipped',
  'dropped',
] as const

export type RecoveryOutcome = (typeof RECOVERY_OUTCOMES)[number]

/** The most paths that the report of a recovery lists. Its counts cover all. */
export const MAX_RECOVERY_PATHS = 10_000

/** The answer to `POST /_skerry/recover`. */
export interface RecoveryReport {
  /** The id of the follower. */
  readonly from: string
  /** The paths and globs that it pulls. */
  readonly keys: readonly string[]
  readonly counts: Readonly<Record<RecoveryOutcome, number>>
  readonly changes: readonly { readonly path: string; readonly outcome: RecoveryOutcome }[]
  /** The paths of entries that refer to a file which neither node has. */
  readonly missingFiles: readonly string[]
  /**
   * The dropped paths with a counter. A drop resets the counter, so earlier additions that arrive later don't count.
   */
  readonly resetCounters: readonly string[]
}
