import type { Staleness } from '../tombstones/stale-peer.ts'

/** A peer's state for one shared key at the start of a link. All numbers are sequence numbers of this store's feed. */
export interface ResumptionFacts {
  /** The peer's checkpoint in this store's feed; undefined if it has none in this history. */
  readonly named: number | undefined
  /** False if the checkpoint's run is too old to verify, so this store may have been rolled back since. */
  readonly isRemembered: boolean
  /** The peer's saved acknowledgement, if any. */
  readonly acknowledged: number | undefined
  /** The peer's epoch at that acknowledgement. */
  readonly acknowledgedIn: 'present' | 'former' | undefined
  /** The epoch of this store's checkpoint in the peer's feed; undefined if the peer does not list that epoch. */
  readonly mergedOf: 'present' | 'former' | undefined
  /** The highest sequence number of a collected tombstone. */
  readonly collected: number
  /** True if an operator has declared the peer gone. */
  readonly isForgotten: boolean
}

/** The decision whether a key's stream can resume. */
export interface Resumption {
  /** The reason why the peer is stale, if it is. */
  readonly staleness: Staleness | undefined
  /** True if the stream resumes at the peer's checkpoint; otherwise a repair is needed. */
  readonly resumes: boolean
}

/** Decides whether a peer is stale, and whether the stream can resume without a repair. */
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
