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
 * A reserved key for the checkpoint that records the furthest position ever seen in a peer's change feed. That position
 * reveals a rollback of the peer, so it is kept even when the local feed starts a new epoch.
 */
export const HIGH_WATERMARK = ''

/** The position up to which this store has merged a peer's change feed, for one replicated path or glob. */
export interface Checkpoint {
  readonly peer: string
  /** The replicated path or glob, or {@link HIGH_WATERMARK}. */
  readonly key: string
  readonly position: Position
  /**
   * The epoch (change-feed id) of this store when replication from the peer began. A new epoch voids the checkpoint,
   * since data merged from the peer may have been lost.
   */
  readonly ownEpoch: string
}

/** A peer's acknowledged position in this store's change feed. Kept per replicated glob and peer feed identity. */
export interface Acknowledgement {
  readonly peer: string
  readonly key: string
  readonly epoch: string
  /**
   * The highest sequence number acknowledged by the peer that is safe for tombstone collection. It is safe once this
   * store has all changes that the peer made before acknowledging.
   */
  readonly seq: number
  /** The highest sequence number that the peer ever acknowledged. */
  readonly ever: number
  /** This store's epoch id when the peer's acknowledgement arrived. Data loss changes the id, voiding the record. */
  readonly ownEpoch: string
}

/** A range of this store's sequence numbers (`after` < seq ≤ `upTo`) that a peer acknowledged for a shared key. */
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
   * Paths whose incoming entry may undo a delete, because the tombstone may have been purged. Such an entry is held for
   * an operator's decision if this store lacks the path and has purged tombstones at least as new.
   */
  readonly doubted?: ReadonlySet<string>
  /**
   * Paths that this store is known to have held. An incoming entry at such a path may undo a delete whose tombstone is
   * purged. In that case the entry is deleted again, without asking an operator.
   */
  readonly deleted?: ReadonlySet<string>
  /** True if the entries come from anti-entropy repair. A repair never releases entries held for operator review. */
  readonly repair?: boolean
}

/** A conflict between a locally written version and a peer's version of the same path. */
export interface StoredConflict {
  readonly winner: Entry
  readonly loser: Entry
  /** The JSON fields in which the losing version was overwritten; absent if it lost the conflict as a whole. */
  readonly members?: readonly string[]
  /** Set if per-field metadata proves that the two writes were concurrent, whatever the peer has acknowledged. */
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
  /** The timestamp of the newest tombstone purged by this node, or by a peer that it has resynchronised from. */
  readonly stamp: bigint
  /**
   * The highest sequence number of a garbage-collected tombstone. A peer that has not replicated this far may have
   * missed a delete. If this node adopts a peer's garbage-collection state, the value becomes the store's next sequence
   * number.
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
  /** Reads a page of entries and tombstones under the path or glob `key`, starting after the cursor `mark`. */
  after(key: string, mark: string): Promise<OrderedPage>
}

/** A page of entries in storage order. */
export interface OrderedPage {
  readonly placed: readonly SequencedEntry[]
  /** The cursor for reading the next page; empty if this is the last page. */
  readonly mark: string
}

/** Limit on a store's list of future-dated versions that were overwritten while hidden. The oldest are dropped. */
export const MAX_OVERRULED = 1000

/** The part of a store that replication needs: epochs, digests, checkpoints and tombstone collection. */
export interface ReplicationStore {
  /** The earlier epochs (identities) of the store's change feed that ended without data loss, newest first. */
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
  /** Records a peer's acknowledgement in memory, so that `wasAcknowledged` reflects it before it reaches disk. */
  hear(heard: AckRange): void
  /** Stores how far peers have acknowledged the feed. The stored positions may be out of date, but never too high. */
  saveAcknowledgements(acknowledgements: readonly Acknowledgement[]): Promise<void>
  /** True if this store has reached the feed position. An unknown position in one of its own epochs proves a rollback. */
  knows(position: Position): boolean
  /** True if the store still records the startup that issued this feed position. Only then can a peer resume. */
  remembers(position: Position): boolean
  /**
   * Gives the change feed a new epoch (identity) after data loss, so that peers compare all entries again. Drops all
   * replication checkpoints except {@link HIGH_WATERMARK}. Changes made before the store was opened are assumed to have
   * reached peers.
   */
  renewEpoch(): Promise<void>
  /** Purges a batch of tombstones as `rule` allows, and atomically records how far each key has been purged. */
  collect(rule: CollectionRule): Promise<number>
  /** The garbage-collection horizons: how far tombstones have been removed, per replicated key. */
  horizons(): readonly Horizon[]
  /** Adopts a peer's tombstone purge timestamps after anti-entropy. A timestamp of 0 only starts tracking `key`. */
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
  /** Sets the clock offset: the leader's time minus this node's. It is applied only if it exceeds the allowed drift. */
  correctClock(offsetNs: bigint): void
  /** Corrects the timestamps of local writes made under a wrong clock, in order. Skips those a peer acknowledged. */
  restamp(): Promise<number>
  /** Versions hidden because their timestamps are in the future, soonest due first. */
  aside(limit: number): Promise<Entry[]>
  /** Lists future-dated versions overwritten while hidden, oldest first. The last {@link MAX_OVERRULED} are kept. */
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
  /** True if deletes at the path must reach another node, so local tombstones stay until a peer acknowledges. */
  readonly isAwaited?: (path: string) => boolean
  /** True to keep a path's tombstone even after it expires, since a send-only peer would resurrect the entry. */
  readonly stays?: (path: string) => Promise<boolean>
  /** The replicated paths and globs. For each one, the store records how far its tombstones have been purged. */
  readonly keys: readonly string[]
  /** False if no other node can have the deleted entries. The timestamps of purged tombstones are then not kept. */
  readonly linked: boolean
}
