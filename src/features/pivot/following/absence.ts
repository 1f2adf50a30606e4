/**
 * A follower's record of its last successful pull. The next pull is compared with it, to detect
 * data loss at the leader.
 */
export interface PullRecord {
  /** The key's last-change time, as the leader reported it at that pull. */
  readonly lastEntry: bigint
  /** The local store's sequence number at the time of the pull. */
  readonly seq: number
  /** The sequence number up to which the leader had acknowledged local writes before the pull. */
  readonly cursor: number
  /**
   * True if the leader has lost entries since the pull, and they have not all been pushed again.
   */
  readonly rewound: boolean
  /** An id of the leader's process, which changes with each restart; undefined if unknown. */
  readonly incarnation: string | undefined
}

export interface PullFindings {
  readonly lastEntry: bigint
  /**
   * An id of the leader's process, read after the pull to detect a restart; undefined if unknown.
   */
  readonly incarnation: string | undefined
  readonly listed: number
  /**
   * True if the leader still has an entry from the previous pull, which shows that it kept its
   * data.
   */
  readonly hasUnchangedEntry: boolean
  /**
   * The newest timestamp among the entries that the leader once acknowledged but no longer lists;
   * undefined if there are none.
   */
  readonly missing: bigint | undefined
}

/**
 * The reason why entries are missing from a leader's list. `fine`: none is missing. `deleted`: the leader deleted them.
 * `rewound`: the leader lost them, so they are pushed again. `unproven`: unknown, since the leader has restarted; they
 * are pushed again, and the response says whether they were deleted.
 */
export type Verdict = 'fine' | 'deleted' | 'unproven' | 'rewound'

/**
 * Decides whether entries missing from a leader's list were deleted or lost. A restart may empty a
 * leader, so absence proves a delete only if the same process served this list and the previous
 * one.
 *
 * If the process can't be identified, the leader's last-change time must not have decreased. Its
 * list must also contain an unchanged entry, or be empty with a last-change time newer than every
 * missing entry.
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
