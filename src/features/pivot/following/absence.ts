/**
 * A follower's record of its last successful pull. The next pull is compared with it, to detect
 * data loss at the leader.
 */
export interface PullRecord {
  /** The time of the leader's last change to the replicated path or glob, as of the last successful pull. */
  readonly lastEntry: bigint
  /** The local store's sequence number when this follower last pulled from its leader. */
  readonly seq: number
  /** The local sequence number of the last write that the leader had acknowledged before the last pull began. */
  readonly cursor: number
  /** True if the leader has lost entries, and this follower has not finished resending them. */
  readonly rewound: boolean
  /** An id of the leader's process, which changes with each restart; undefined if unknown. */
  readonly incarnation: string | undefined
}

export interface PullFindings {
  readonly lastEntry: bigint
  /** An id of the leader's process, fetched after pulling its entries, to detect a restart; undefined if unknown. */
  readonly incarnation: string | undefined
  readonly listed: number
  /**
   * True if an entry from the previous pull is still on the leader, unchanged. That is evidence that the leader has
   * kept its data.
   */
  readonly hasUnchangedEntry: boolean
  /**
   * The timestamp of the newest entry that the leader once acknowledged but no longer lists. Undefined if there is no
   * such entry.
   */
  readonly missing: bigint | undefined
}

/**
 * A follower's conclusion about its local entries that are missing from the leader's list.
 * - `fine`: no entry is missing.
 * - `deleted`: the leader deleted the entries.
 * - `rewound`: the leader lost the entries, so the follower resends them.
 * - `unproven`: the leader restarted, so the cause is unknown. The follower resends the entries to find out.
 */
export type Verdict = 'fine' | 'deleted' | 'unproven' | 'rewound'

/**
 * Decides whether entries missing from the leader's list were deleted on purpose or lost in a restart. They count as
 * deleted if the same leader process served this list and the previous one.
 *
 * If the leader does not identify its process, a delete requires both of these conditions:
 * - The time of the leader's last change has not decreased.
 * - The list still has an unchanged entry. An empty list must instead be newer than every missing entry.
 */
export function judgeAbsence(record: PullRecord | undefined, findings: PullFindings): Verdict {
  const { lastEntry, listed, hasUnchangedEntry, missing, incarnation } = findings
  if (missing === undefined) return 'fine'
  if (record === undefined || record.rewound) return 'rewound'
  const hasGoneBack = lastEntry < record.lastEntry
  if (record.incarnation !== incarnation) {
    const isSameEpoch =
      incarnation?.includes('.') && epochOf(incarnation) === epochOf(record.incarnation ?? '')
    return isSameEpoch && !hasGoneBack ? 'unproven' : 'rewound'
  }
  if (incarnation !== undefined) return 'deleted'
  if (hasGoneBack) return 'rewound'
  if (hasUnchangedEntry) return 'deleted'
  const isEmptyAbove = listed === 0 && lastEntry > missing && lastEntry > record.lastEntry
  return isEmptyAbove ? 'deleted' : 'rewound'
}

function epochOf(incarnation: string): string {
  return incarnation.split('.', 1)[0]!
}
