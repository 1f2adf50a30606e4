/** The state recorded at the last consistent pull from a leader. */
export interface PullRecord {
  /** The leader's `lastEntry` at that pull. */
  readonly lastEntry: bigint
  /** This store's sequence number at that pull. */
  readonly seq: number
  /** The last local sequence number acknowledged by the leader before that pull. */
  readonly cursor: number
  /** The leader lost something since, and not all of it has been pushed again. */
  readonly rewound: boolean
  /** The leader's incarnation, if known; see {@link Sighting.memory}. */
  readonly memory: string | undefined
}

/** The findings of one pull. */
export interface Sighting {
  readonly lastEntry: bigint
  /**
   * The leader's incarnation after it listed: the process of a Go leader, or `epoch.run` of a Skerry leader.
   * Undefined if unknown.
   */
  readonly memory: string | undefined
  /** Number of entries in the leader's list. */
  readonly listed: number
  /** True if some listed entry is unchanged since the last consistent pull. */
  readonly hasWitness: boolean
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
 * Decides whether a leader deleted the missing entries or lost them. Go leaders keep their state in memory by
 * default, so a restart empties them; and a new leader may have taken the address. So absence proves a delete only if
 * the list came from the same incarnation as the last pull.
 *
 * If a Go leader's process can't be identified, other proof is needed: its `lastEntry` never fell, and its list
 * either has an unchanged entry of the last pull or is empty with a `lastEntry` above everything seen.
 */
export function judgeAbsence(record: PullRecord | undefined, sighting: Sighting): Verdict {
  const { lastEntry, listed, hasWitness, missing, memory } = sighting
  if (missing === undefined) return 'fine'
  if (record === undefined || record.rewound) return 'rewound'
  const hasGoneBack = lastEntry < record.lastEntry
  if (record.memory !== memory) {
    const isSameEpoch = memory?.includes('.') && epochOf(memory) === epochOf(record.memory ?? '')
    return isSameEpoch && !hasGoneBack ? 'unproven' : 'rewound'
  }
  if (memory !== undefined) return 'deleted'
  if (hasGoneBack) return 'rewound'
  if (hasWitness) return 'deleted'
  const isEmptyAbove = listed === 0 && lastEntry > missing && lastEntry > record.lastEntry
  return isEmptyAbove ? 'deleted' : 'rewound'
}

function epochOf(memory: string): string {
  return memory.split('.', 1)[0]!
}
