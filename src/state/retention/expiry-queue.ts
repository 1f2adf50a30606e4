import type { Entry } from '../../core/entry.ts'

/** An entry to evict. */
export interface Removal {
  readonly path: string
  /** True if the stored entry is still the one chosen for eviction. */
  readonly isChosen: (held: Entry) => boolean
}

/** The evictions that are due. */
export interface Due {
  /** The evictions for one commit; their number is bounded. */
  readonly removals: readonly Removal[]
  /** True if further evictions are already due. */
  readonly more: boolean
  /** True if the next call returns other entries, even if none of these was evicted. */
  readonly advances?: boolean
}

/** Finds the entries that exceed a filter's limit or TTL. */
export interface ExpiryQueue {
  /** The number of entries; 0 if they are not counted. */
  readonly size: number
  /** The next expiry in nanoseconds since the epoch, as of the last {@link ExpiryQueue.at}. */
  readonly soonest: bigint | undefined
  /** Records a change of the visible entry at a path. */
  changed(path: string, after: Entry | undefined): void
  /** Records a completed eviction. */
  removed(removal: Removal): void
  /**
   * Lists the due evictions.
   * @param now in nanoseconds since the epoch
   * @param count the most entries to keep
   */
  at(now: bigint, count: number): Promise<Due>
}
