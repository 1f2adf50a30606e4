import type { Entry } from '../core/entry.ts'
import type { Digest } from './digest.ts'
import type { Change, Writer } from './entry-store.ts'

/** A position in a store's change feed: the feed's id (`epoch`), a startup's id (`run`) and a sequence number. */
export interface Position {
  readonly epoch: string
  readonly run: string
  readonly seq: number
}

/**
 * The reserved key of a special checkpoint: the furthest position ever seen in a peer's change feed. This checkpoint is
 * used to detect a rollback of the peer. Unlike other checkpoints, it survives a new epoch of the local store.
 */
export const HIGH_WATERMARK = ''

/** The position up to which this store has merged a peer's change feed, for one replicated path or glob. */
export interface Checkpoint {
  readonly peer: string
  /** The replicated path or glob, or {@link HIGH_WATERMARK}. */
  readonly key: string
  readonly position: Position
  /**
   * The id (epoch) of this store's change feed when replication from the peer began. The id changes after data loss,
   * which invalidates this checkpoint.
   */
  readonly ownEpoch: string
}

/** A record of how far a peer has acknowledged this store's changes, for one replicated path or glob. */
export interface Acknowledgement {
  readonly peer: string
  readonly key: string
  readonly epoch: string
  /**
   * Tombstones up to this sequence number are safe to purge as far as this peer is concerned. The peer has acknowledged
   * them, and this store has received all the changes that the peer made before that.
   */
  readonly seq: number
  /** The highest sequence number that the peer ever acknowledged. */
  readonly ever: number
  /** This store's epoch id when the acknowledgement arrived. After data loss, a new id invalidates this record. */
  readonly ownEpoch: string
}

/** The changes that a peer has acknowledged for one replicated path or glob: `after` < seq ≤ `upTo`. */
export interface AckRange {
  readonly peer: string
  readonly peerRun?: string | undefined
  readonly key: string
  readonly after: number
  readonly upTo: number
}

/** A path's newest version, with its sequence number in the change feed and the id of the peer that sent it. */
export type SequencedEntry = Pick<Change, 'seq' | 'entry' | 'from'>

/** Describes a batch of entries to merge: the peer that sent it, and the replication checkpoints to save with it. */
export interface MergeSource {
  readonly peer: string
  /** The principal that made the writes. Default: this process. */
  readonly by?: Writer | undefined
  readonly checkpoints?: readonly Checkpoint[]
  /**
   * Paths at which an incoming entry might undo a delete. The entry is quarantined for an operator's review if two
   * conditions hold. This store lacks the path, and the entry is no newer than the newest purged tombstone.
   */
  readonly doubted?: ReadonlySet<string>
  /**
   * Paths that this store is known to have had in the past. Their tombstones may have been purged. If an incoming entry
   * would resurrect such a path, the entry is deleted again without asking an operator.
   */
  readonly deleted?: ReadonlySet<string>
  /** True if the entries come from anti-entropy repair. Such a merge leaves quarantined entries in quarantine. */
  readonly repair?: boolean
}

/** A conflict between a locally written version and a peer's version of the same path. */
export interface StoredConflict {
  readonly winner: Entry
  readonly loser: Entry
  /** The JSON fields in which the losing version was overwritten; absent if it lost the conflict as a whole. */
  readonly members?: readonly string[]
  /** Set if per-field metadata proves that the two writes were concurrent. Acknowledgements then don't matter. */
  readonly isCertain?: true
  /** The sequence number of the locally written version. */
  readonly seq: number
}

/** The result of a merge. */
export interface Merged {
  /** The number of incoming versions that changed the store. */
  readonly changed: number
  /** Paths of received versions hidden from readers, because they are future-dated or may resurrect deleted data. */
  readonly aside: readonly string[]
  readonly contests: readonly StoredConflict[]
  readonly beaten: readonly Beaten[]
}

/** An incoming version that lost, and the stored version that won. */
export interface Beaten {
  readonly entry: Entry
  readonly by: SequencedEntry
}

/** The garbage-collection horizon: how far tombstones have been removed under a replicated path or glob. */
export interface Horizon {
  readonly key: string
  /** The timestamp of the newest purged tombstone. It may have been adopted from a peer during a resync. */
  readonly stamp: bigint
  /**
   * The highest sequence number of any purged tombstone. A peer that has not replicated this far may have missed a
   * delete. Adopting a peer's horizon sets this field to the store's next sequence number.
   */
  readonly seq: number
}

/** A peer's version, hidden until an operator decides, since it may resurrect an entry whose tombstone is gone. */
export interface Withheld {
  readonly entry: Entry
  readonly peer: string
}

/** A path's newest version, with the hash of the path. */
export interface HashedEntry extends SequencedEntry {
  readonly hash: string
}

/** A page of entries in order of path hash. */
export interface HashedPage {
  readonly entries: readonly HashedEntry[]
  /** The cursor for the next page of entries: the hash of a path, since entries are listed in hash order. */
  readonly upTo: string
}

/** Reads of entries in their physical storage order, which is by far the cheapest order to scan. */
export interface OrderedReads {
  /** Streams the entries of {@link EntryStore.list} in chunks, with backpressure. */
  stream(pattern: string): AsyncIterable<readonly Entry[]>
  /** Reads a page of entries and tombstones. `key` is a path or glob, and `mark` is the paging cursor. */
  after(key: string, mark: string): Promise<OrderedPage>
}

/** A page of entries in storage order. */
export interface OrderedPage {
  readonly placed: readonly SequencedEntry[]
  /** The cursor for reading the next page; empty if this is the last page. */
  readonly mark: string
}

/** Maximum number of overwritten future-dated versions that a store keeps on record. The oldest are dropped. */
export const MAX_OVERRULED = 1000

/** The part of a store that replication needs: epochs, digests, checkpoints and tombstone collection. */
export interface ReplicationStore {
  /** The previous ids (epochs) of this store's change feed, newest first. Omits epochs that ended in data loss. */
  readonly formerly: readonly string[]
  /** Paged reads of entries in their order on disk. Absent if the store can't scan cheaply in any order. */
  readonly pages?: OrderedReads
  /** The newest version at the path, tombstones and deferred versions included. */
  newest(path: string): Promise<Entry | undefined>
  /** Reads the newest version at a path, with its local sequence number and the peer that sent it, if any. */
  placed(path: string): Promise<SequencedEntry | undefined>
  /** Merges versions from a peer, last write wins. */
  merge(entries: readonly Entry[], source: MergeSource): Promise<Merged>
  /** The hash tree of a replicated path or glob; built on first use, then kept up to date. */
  digest(key: string): Promise<Digest>
  /** A page of the entries that match `key`, with `from` ≤ path hash < `to`, in hash order. */
  hashed(key: string, from: string, to: string, limit: number): Promise<HashedPage>
  /** Returns how far this node has merged a peer's change feed for the path pattern `key`, if recorded. */
  checkpoint(peer: string, key: string): Position | undefined
  /** Saves replication checkpoints on their own, without merging entries. */
  saveCheckpoints(checkpoints: readonly Checkpoint[]): Promise<void>
  /** Returns how far the peer has acknowledged this store's changes under the replicated path or glob `key`. */
  acknowledged(peer: string, key: string): Acknowledgement | undefined
  /** True if any peer has ever acknowledged the change to `path` with sequence number `seq`. */
  wasAcknowledged(path: string, seq: number): boolean
  /** Records a peer's acknowledgement in memory only. `wasAcknowledged` takes it into account immediately. */
  hear(heard: AckRange): void
  /** Stores how far peers have acknowledged the feed. The stored positions may be out of date, but never too high. */
  saveAcknowledgements(acknowledgements: readonly Acknowledgement[]): Promise<void>
  /** True if `position` is in the history of this store's change feed. Used to detect a rollback of the store. */
  knows(position: Position): boolean
  /** True if this store still remembers the process run that issued `position`. Resuming from it requires that. */
  remembers(position: Position): boolean
  /**
   * Gives the change feed a new epoch (identity) after data loss, so that peers compare all entries again. Deletes the
   * replication checkpoints, but keeps the furthest position seen in each peer's feed ({@link HIGH_WATERMARK}). Treats
   * all changes from before this startup as replicated.
   */
  renewEpoch(): Promise<void>
  /** Purges a batch of the tombstones that `rule` selects, and saves the purge's progress in the same commit. */
  collect(rule: CollectionRule): Promise<number>
  /** The garbage-collection horizons: how far tombstones have been removed, per replicated key. */
  horizons(): readonly Horizon[]
  /** Raises the timestamps up to which tombstones count as purged, to a peer's. A `stamp` of 0 only adds `key`. */
  raiseHorizons(horizons: readonly Pick<Horizon, 'key' | 'stamp'>[]): Promise<void>
  /**
   * Lists the versions withheld for an operator's decision, in path order.
   * @param after the path to continue after
   */
  withheld(limit: number, after?: string): Promise<Withheld[]>
  /** The number of versions withheld because they may undo a delete. */
  readonly withheldCount: number
  /**
   * Decides on versions that were withheld because they may undo a delete, and returns how many it decided. `release`
   * accepts them. `drop` deletes them on all nodes, by tombstones with the same timestamps.
   */
  resolveWithheld(paths: readonly string[], how: 'release' | 'drop'): Promise<number>
  /** Reports how far the leader's clock is ahead of this node's. Offsets within the allowed drift are ignored. */
  correctClock(offsetNs: bigint): void
  /** Corrects the timestamps of unacknowledged local writes made while the clock was wrong. Keeps their order. */
  restamp(): Promise<number>
  /** Versions hidden because their timestamps are in the future, soonest due first. */
  aside(limit: number): Promise<Entry[]>
  /** Lists the last {@link MAX_OVERRULED} future-dated versions overwritten before being visible, oldest first. */
  overruled(limit: number): Promise<Entry[]>
}

/** The conditions under which tombstones are collected. */
export interface CollectionRule {
  /** The peers that must acknowledge a tombstone before it is collected, if they replicate its path. */
  readonly waitFor: readonly {
    readonly peer: string
    readonly epoch: string
    /** The paths and globs replicated with the peer. */
    readonly keys: readonly string[]
    /** Returns false if the peer can't store the path, and so has never acknowledged it. Default: always true. */
    readonly takes?: ((path: string) => boolean) | undefined
  }[]
  /** Tombstones with a timestamp up to this value are collected even if unacknowledged. */
  readonly expired: bigint
  /** Returns true if a connected peer still awaits the tombstone at `path`. It is then kept even after expiry. */
  readonly isOwed?: (path: string, seq: number) => boolean
  /** Returns true if a locally written tombstone at `path` must be kept until some peer acknowledges it. */
  readonly isAwaited?: (path: string) => boolean
  /** Returns true to keep the path's tombstone past its expiry. A send-only peer could otherwise undo the delete. */
  readonly stays?: (path: string) => Promise<boolean>
  /** The replicated paths and globs. For each one, the store records how far its tombstones have been purged. */
  readonly keys: readonly string[]
  /** True if other nodes may hold copies of the entries. Only then are the timestamps of purged tombstones kept. */
  readonly linked: boolean
}
