import type { Staleness } from '../retention/tombstones/stale-peer.ts'

/** The facts that decide where replication of one path or glob resumes. Numbers are positions in this store's feed. */
export interface ResumptionFacts {
  /** The last of this store's sequence numbers applied by the peer; undefined if it has no valid checkpoint. */
  readonly named: number | undefined
  /**
   * True if this node's log of restarts reaches back to the peer's checkpoint. Otherwise this node can't tell whether
   * its own data was rolled back after that checkpoint.
   */
  readonly isRemembered: boolean
  readonly acknowledged: number | undefined
  /** The peer's epoch at its last acknowledgement. A peer starts a new epoch when it resets its change feed. */
  readonly acknowledgedIn: 'present' | 'former' | undefined
  /**
   * Tells whether this node's checkpoint in the peer's change feed is from the peer's present epoch (feed id) or a
   * former one. Undefined if there is no checkpoint from either.
   */
  readonly mergedOf: 'present' | 'former' | undefined
  /** The highest sequence number of any tombstone that this node has purged for the path or glob in question. */
  readonly collected: number
  /** True if an operator has declared the peer gone. */
  readonly isForgotten: boolean
}

/** The decision whether replication of one path or glob to a peer can resume from the peer's checkpoint. */
export interface Resumption {
  /** The reason to suspect that the peer missed deletes whose tombstones are now purged; undefined if none. */
  readonly staleness: Staleness | undefined
  /** True if replication can resume from the peer's checkpoint; false if anti-entropy repair is needed. */
  readonly resumes: boolean
}

/** Decides whether replication to a peer can resume from a checkpoint, and whether it may have missed deletes. */
export function judgeResumption(facts: ResumptionFacts): Resumption {
  const staleness = judgeStaleness(facts)
  // A peer in a new epoch may have lost its own writes. Only a repair brings those back to it.
  const isWhole = staleness === undefined && facts.mergedOf === 'present'
  return { staleness, resumes: isWhole && facts.named !== undefined && facts.isRemembered }
}

function judgeStaleness(facts: ResumptionFacts): Staleness | undefined {
  const { named, acknowledged, acknowledgedIn, mergedOf, collected, isForgotten } = facts
  if (acknowledged === undefined && mergedOf === undefined) return 'unknown'
  const acked = acknowledged ?? 0
  // A peer drops its checkpoints with a new epoch, so a missing one proves a loss only in the same epoch.
  const position = named ?? (acknowledgedIn === 'present' ? 0 : acked)
  if (position < acked) return 'rewound'
  return position < collected || isForgotten ? 'fenced' : undefined
}
