import type { Staleness } from '../tombstones/stale-peer.ts'

/**
 * The facts that decide where replication of one path or glob resumes when a peer connects. All numbers are sequence
 * numbers of this store's change feed.
 */
export interface ResumptionFacts {
  /** The last sequence number that the peer merged from this store; undefined without a valid checkpoint. */
  readonly named: number | undefined
  /**
   * False if the peer's checkpoint predates the oldest restart that this node remembers. In that case, this node can't
   * tell whether its own data has been rolled back since the checkpoint.
   */
  readonly isRemembered: boolean
  readonly acknowledged: number | undefined
  /** Whether the peer sent `acknowledged` in the current epoch (identity) of its change feed, or in a former one. */
  readonly acknowledgedIn: 'present' | 'former' | undefined
  /**
   * Whether this node's checkpoint refers to the current epoch of the peer's change feed, or to a former one. An epoch
   * is the feed's identity. Undefined if the checkpoint refers to neither.
   */
  readonly mergedOf: 'present' | 'former' | undefined
  /** The highest sequence number among the tombstones that this node has purged under the replicated path. */
  readonly collected: number
  /** True if an operator has declared the peer gone. */
  readonly isForgotten: boolean
}

/** The decision whether replication of one path or glob to a peer can resume from the peer's checkpoint. */
export interface Resumption {
  /** The reason to suspect that the peer missed deletes whose tombstones are now purged; undefined if none. */
  readonly staleness: Staleness | undefined
  /** True if the stream resumes at the peer's checkpoint; otherwise a repair is needed. */
  readonly resumes: boolean
}

/** Decides whether a peer may have missed purged deletes, and whether the stream can resume without a repair. */
export function judgeResumption(facts: ResumptionFacts): Resumption {
  const staleness = judgeStaleness(facts)
  // A peer in an unseen epoch may have lost its own writes, which are never streamed back. A stale peer lacks
  // deletes.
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
