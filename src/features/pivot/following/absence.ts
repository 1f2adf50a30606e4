import { FLEETING } from '../protocol/http.ts'

/**
 * A follower's record of its last successful pull. The next pull is compared with it, to detect data loss at the
 * leader.
 */
export interface PullRecord {
  /** The time at which the leader last changed the replicated data, as learned in this follower's last pull. */
  readonly lastEntry: bigint
  /** The number of changes that the leader had counted; undefined if it has no version vector. */
  readonly changes?: bigint | undefined
  /** The local store's sequence number when this follower last pulled from its leader. */
  readonly seq: number
  /** The local sequence number up to which the leader had acknowledged writes when the last pull began. */
  readonly cursor: number
  /** True if the leader has lost entries, and this follower has not finished resending them. */
  readonly rewound: boolean
  /** An id of the leader's process, which changes with each restart; undefined if unknown. */
  readonly incarnation: string | undefined
}

export interface PullFindings {
  readonly lastEntry: bigint
  readonly changes?: bigint | undefined
  /** The id of the leader's running process after the pull; undefined if unknown. A new id reveals a restart. */
  readonly incarnation: string | undefined
  /** True if the leader has no record of another shared pattern, which proves a restart. */
  readonly hasLostAnotherKey?: boolean
  readonly listed: number
  /**
   * True if the leader still has at least one entry exactly as in the previous pull. This suggests that it has not lost
   * its data.
   */
  readonly hasUnchangedEntry: boolean
  /**
   * The newest timestamp among the entries that the leader once acknowledged but no longer lists; undefined if there
   * are none.
   */
  readonly missing: bigint | undefined
}

/**
 * A follower's conclusion about its local entries that are missing from the leader's list.
 * - `fine`: no entry is missing.
 * - `deleted`: the leader deleted the entries.
 * - `doubted`: a Go leader has deleted the entries, or has lost them unseen. They wait for a decision.
 * - `rewound`: the leader lost the entries, so the follower resends them.
 * - `unproven`: a Skerry leader restarted, so the cause is unknown. The follower resends the entries to find out.
 */
export type Verdict = 'fine' | 'deleted' | 'doubted' | 'unproven' | 'rewound'

/**
 * Decides whether entries missing from the leader's list were deleted on purpose or lost in a restart. If the leader's
 * process id is the same as at the previous pull, they were deleted.
 *
 * A Go leader has no tombstones, so an entry that is sent back undoes its delete. That needs a sign of a loss:
 * - Its count of changes fell.
 * - Without such a count, the time of its last change fell or stayed, which a delete would have moved.
 * - Without such a count, it has restarted for certain, and shows nothing from before.
 */
export function judgeAbsence(record: PullRecord | undefined, findings: PullFindings): Verdict {
  const { lastEntry, listed, hasUnchangedEntry, missing, incarnation } = findings
  if (missing === undefined) return 'fine'
  if (record === undefined || record.rewound) return 'rewound'
  if (incarnation !== undefined && incarnation === record.incarnation) return 'deleted'
  const hasGoneBack = lastEntry < record.lastEntry
  // A Skerry leader has tombstones, so entries that are sent again undo no delete.
  if (incarnation?.includes('.')) {
    const isSameStore = epochOf(incarnation) === epochOf(record.incarnation ?? '')
    return isSameStore && !hasGoneBack ? 'unproven' : 'rewound'
  }
  const hasRestarted =
    findings.hasLostAnotherKey || [record.incarnation, incarnation].every(isLasting)
  const hasMoved = lastEntry > record.lastEntry
  const seemsWhole = hasUnchangedEntry || (listed === 0 && hasMoved && lastEntry > missing)
  const counted = (findings.changes ?? 0n) - (record.changes ?? 0n)
  if (findings.changes !== undefined && record.changes !== undefined && counted !== 0n) {
    if (counted < 0n) return 'rewound'
    // A wiped leader counts anew, and may have passed its old count.
    return seemsWhole && !hasRestarted ? 'deleted' : 'doubted'
  }
  if (hasGoneBack) return 'rewound'
  const hasNoSockets = incarnation === undefined && record.incarnation === undefined
  if (hasNoSockets && seemsWhole) return 'deleted'
  return !hasMoved || (hasRestarted && !seemsWhole) ? 'rewound' : 'doubted'
}

/** True for an id that only a restart changes. */
function isLasting(incarnation: string | undefined): boolean {
  return incarnation !== undefined && !incarnation.startsWith(FLEETING)
}

function epochOf(incarnation: string): string {
  return incarnation.split('.', 1)[0]!
}
