/** The state saved at the last pull that showed no data loss at the leader. */
export interface PullRecord {
  /** The key's newest change time, as the leader reported it at that pull. */
  readonly lastEntry: bigint
  /** This store's sequence number at that pull. */
  readonly seq: number
  /** The last local sequence number acknowledged by the leader before that pull. */
  readonly cursor: number
  /** True if the leader has lost entries since, and some have yet to be pushed again. */
  readonly rewound: boolean
  /** The leader's incarnation, if known; see {@link PullFindings.incarnation}. */
  readonly incarnation: string | undefined
}

export interface PullFindings {
  readonly lastEntry: bigint
  /**
   * Identifies the leader's process after it served the list, to detect restarts. For a Skerry leader it is
   * `epoch.run`. Undefined if unknown.
   */
  readonly incarnation: string | undefined
  readonly listed: number
  /**
   * True if some listed entry is unchanged since the last consistent pull, which shows that the leader kept its data.
   */
  readonly hasUnchangedEntry: boolean
  /** The highest stamp among acknowledged entries missing from the list; undefined if none is missing. */
  readonly missing: bigint | undefined
}

/**
 * The explanation for entries missing from a leader's list.
 * - `fine`: nothing is missing
 * - `deleted`: they were deleted at the leader
 * - `unproven`: a Skerry leader restarted on its data; its answer to a push says whether a path was deleted
 * - `rewound`: the leader lost them; they are pushed again
 */
export type Verdict = 'fine' | 'deleted' | 'unproven' | 'rewound'

/**
 * Decides whether a leader deleted the missing entries or lost them. A restart empties a Go leader by default, and a
 * new leader may have taken the address. So absence proves a delete only if the same process served this list and the
 * previous one.
 *
 * If a Go leader's process can't be identified, its `lastEntry` must not have decreased. Its list must also have an
 * unchanged entry, or be empty with a `lastEntry` above every known stamp.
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
