/**
 * A follower's record of its last successful pull. The next pull is compared with it, to detect
 * data loss at the leader.
 */
export interface PullRecord {
  /** The time of the leader's last change to the replicated path or glob, as of the last successful pull. */
  readonly lastEntry: bigint
  /** The local store's sequence number when this follower last pulled from its leader. */
  readonly seq: number
  /** The local sequence number up to which the leader had acknowledged writes when this record's pull began. */
  readonly cursor: number
  /**
   * True if the leader has lost entries since this follower's last successful pull, and some are not yet pushed again.
   */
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
   * True if the leader still lists an entry seen in the previous pull. This shows that the leader has not lost its
   * data.
   */
  readonly hasUnchangedEntry: boolean
  /**
   * The newest timestamp among the entries missing from the leader's list; undefined if none is missing. Only entries
   * that the leader had acknowledged count.
   */
  readonly missing: bigint | undefined
}

/**
 * A follower's explanation for local entries that its leader no longer lists. `fine`: none is missing. `deleted`: the
 * leader deleted them. `rewound`: the leader lost them, so the follower resends them. `unproven`: a restart of the
 * leader hides the cause; the follower resends them, and the response says whether they were deleted.
 */
export type Verdict = 'fine' | 'deleted' | 'unproven' | 'rewound'

/**
 * Decides whether entries missing from a leader's list were deleted or lost. A restart may empty a leader, so absence
 * proves a delete only if the same process served this list and the previous one.
 *
 * If the process is unknown, a delete needs other evidence. First, the leader's last-change time has not decreased.
 * Second, the list has an unchanged entry, or is empty and changed after every missing entry was written.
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
