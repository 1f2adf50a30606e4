import type { Caveat, OverwriteReport } from './merge/merge.ts'

/** The result of a revert at one path. */
export interface RevertedPath {
  readonly path: string
  readonly outcome: 'restored' | 'undeleted' | 'deleted' | 'left' | 'refused'
  /** The fields whose values have changed. */
  readonly fields: readonly string[]
  /**
   * The numbers that were written back or removed. A counter among them lacks the additions that the mistake has
   * overtaken.
   */
  readonly numbers: readonly string[]
  /** The counters that are known to have had such additions. */
  readonly uncertain: readonly string[]
  /** `stamped-now`: the delete is so old that peers may have purged it, so the entry is written as a new change. */
  readonly caveats: readonly (Caveat | 'stamped-now')[]
  /**
   * Up to ten peers whose earlier writes the mistake may have replaced before they reached this node. Absent if none.
   */
  readonly offlinePeers?: readonly string[]
  /** Why the write was refused. */
  readonly error?: string
}

export interface RevertPage {
  readonly paths: readonly RevertedPath[]
  /** The number of further paths, at which an earlier revert has left nothing to do. */
  readonly alreadyReverted: number
  /** The number of further paths at which only a revert wrote in the period. */
  readonly onlyReverts: number
  /** The globs of which this node may have evicted entries of the period. Those are not among the paths. */
  readonly evicted: readonly string[]
  /** The globs of scheduled tasks, which the revert has skipped. */
  readonly tasks?: readonly string[] | undefined
  readonly next?: string
}

export interface WritingPeer extends Partial<OverwriteReport> {
  readonly nodeId: string
  /** The globs whose writes this node receives from the peer. */
  readonly keys: readonly string[]
  /** The time since which the peer, and the nodes behind it, are linked. Undefined unless they are in sync now. */
  readonly linkedSince: bigint | undefined
}

/** Says where else the paths of a revert can be written. */
export interface PeerWriters {
  /** The globs whose writes this node sends to a leader. */
  readonly leaderKeys: readonly string[]
  readonly writers: readonly WritingPeer[]
}

/** The peers that may have writes which a revert could not see, themselves or at the nodes behind them. */
export interface UnseenPeers {
  /** The peers from which this node has yet to recover, after a known loss of data. */
  readonly unrecovered: readonly string[]
  /** The others that have not confirmed that they are in sync. */
  readonly unconfirmed: readonly string[]
}
