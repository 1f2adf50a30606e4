import type { Entry } from '../core/entry.ts'
import type { CollectionRule } from './collection-rule.ts'
import type { Digest } from './digest.ts'
import type { Change, Writer } from './entry-store.ts'

/** A point in a store's history. */
export interface Position {
  readonly epoch: string
  readonly run: string
  readonly seq: number
}

/**
 * A pseudo key for the furthest position at which a peer was seen, merged or not. A peer without that position was rewound.
 * This checkpoint outlives the store's epoch.
 */
export const HIGH_WATERMARK = ''

/** The place up to which this store has merged a peer's feed, for one shared key. */
export interface Checkpoint {
  readonly peer: string
  /** The key, or {@link HIGH_WATERMARK}. */
  readonly key: string
  readonly position: Position
  /** This store's epoch when the stream began. A new epoch drops the checkpoint, as merged data may be gone. */
  readonly ownEpoch: string
}

/** The place up to which a peer has acknowledged this store's feed, for one shared key and one epoch of the peer. */
export interface Acknowledgement {
  readonly peer: string
  readonly key: string
  readonly epoch: string
  /** The peer has merged all changes up to here, and its own earlier changes have arrived. */
  readonly seq: number
  /** The most that it ever acknowledged. */
  readonly ever: number
  /** This store's epoch at the time. After a loss the acknowledgement is void. */
  readonly ownEpoch: string
}

/** Changes under a shared key that a peer has acknowledged: numbers above `after`, up to `upTo`. */
export interface AckRange {
  readonly peer: string
  readonly peerEpoch?: string | undefined
  readonly key: string
  readonly after: number
  readonly upTo: number
}

/** The newest version of a path with its place in the feed and the peer that it came from. */
export type SequencedEntry = Pick<Change, 'seq' | 'entry' | 'from'>

/** The source of merged entries, and the checkpoints that they complete. */
export interface MergeSource {
  readonly peer: string
  /** As in {@link Write}. */
  readonly by?: Writer | undefined
  readonly checkpoints?: readonly Checkpoint[]
  /** Paths that may predate a collected delete. An entry there is withheld if it is new here and not above the horizon. */
  readonly doubted?: ReadonlySet<string>
  /** Like `doubted`, for entries that this store once had: they are deleted under their own stamps instead. */
  readonly deleted?: ReadonlySet<string>
  /** True for entries from a repair, which releases no withheld version. */
  readonly repair?: boolean
}

/** Two versions of a path that met in a merge, one of them written here. */
export interface StoredConflict {
  readonly winner: Entry
  readonly loser: Entry
  /** The members whose values lost, where the others merged; left out if the loser lost as a whole. */
  readonly members?: readonly string[]
  /** Set if the members prove that the winner was written unaware of the loser, whatever peers have acknowledged. */
  readonly isCertain?: true
  /** The sequence number of the one written here. */
  readonly seq: number
}

/** The result of a merge. */
export interface Merged {
  /** The number of versions that changed anything here. */
  readonly changed: number
  /** Paths of versions that readers don't see: deferred for their stamp, or withheld. */
  readonly aside: readonly string[]
  readonly contests: readonly StoredConflict[]
  readonly beaten: readonly Beaten[]
}

/** A version that was offered, and the newer one that was held here. */
export interface Beaten {
  readonly entry: Entry
  readonly by: SequencedEntry
}

/** The trace of the tombstones collected under a key path. */
export interface Horizon {
  readonly key: string
  /** The highest stamp ever collected, here or by a node that this one was repaired from. */
  readonly stamp: bigint
  /**
   * The highest collected sequence number, or the next one after adopting a peer's stamp. A peer below it may lack a
   * delete.
   */
  readonly seq: number
}

/** A peer's version that may undo a collected delete. An operator decides on it. */
export interface Withheld {
  readonly entry: Entry
  readonly peer: string
}

/** A path's place in the order of hashes, with its newest version. */
export interface HashedEntry {
  readonly hash: string
  readonly entry: Entry
  readonly seq: number
  /** As in {@link Change}. */
  readonly from: string
}

/** A stretch of the entries in order of path hash. */
export interface HashedPage {
  readonly entries: readonly HashedEntry[]
  /** Every entry below is in the page or before it; where the next page begins. */
  readonly upTo: string
}

/** Reads in the order in which entries lie in the store: by far the cheapest one. */
export interface OrderedReads {
  /** The entries of {@link EntryStore.list}, piece by piece, as fast as it is taken. */
  stream(pattern: string): AsyncIterable<readonly Entry[]>
  /** A page of the newest versions under a key after a mark, tombstones included. */
  after(key: string, mark: string): Promise<OrderedPage>
}

/** A stretch of the entries in the order of their store. */
export interface OrderedPage {
  readonly placed: readonly SequencedEntry[]
  /** The start of the next page; empty after the last one. */
  readonly mark: string
}

/** The most overruled versions that a store lists; the oldest go. */
export const MAX_OVERRULED = 1000

/** The part of a store that links need: its epochs, digests and checkpoints, and the traces of deletes. */
export interface ReplicationStore {
  /** Epochs before this one that ended without any loss, newest first. */
  readonly formerly: readonly string[]
  /** Left out by a store that has no cheap order of its own. */
  readonly pages?: OrderedReads
  /** The newest version at the path, tombstones and deferred versions included. */
  newest(path: string): Promise<Entry | undefined>
  /** The newest version with its sequence number and source. */
  placed(path: string): Promise<SequencedEntry | undefined>
  /** Merges versions from a peer, last write wins. */
  merge(entries: readonly Entry[], source: MergeSource): Promise<Merged>
  /** The digest of a key; built on first use, then kept up to date. */
  digest(key: string): Promise<Digest>
  /** The entries a key covers with `from` ≤ path hash < `to`, in order of path hash; a page of them. */
  hashed(key: string, from: string, to: string, limit: number): Promise<HashedPage>
  /** The checkpoint for a peer's feed, if there is one. */
  checkpoint(peer: string, key: string): Position | undefined
  /** Keeps checkpoints that no merged entry waits for. */
  saveCheckpoints(checkpoints: readonly Checkpoint[]): Promise<void>
  /** The last acknowledgement of a peer. */
  acknowledged(peer: string, key: string): Acknowledgement | undefined
  /** True if some peer, in whatever epoch, has acknowledged the change of that number at the path. */
  wasAcknowledged(path: string, seq: number): boolean
  /** Counts an acknowledgement for {@link ReplicationStore.wasAcknowledged} before it is saved. */
  hear(heard: AckRange): void
  /** Keeps acknowledgements; they may lag behind, never run ahead. */
  saveAcknowledgements(acknowledgements: readonly Acknowledgement[]): Promise<void>
  /** True if the position is in this store's history. An unknown one of its own epochs proves a rewind. */
  knows(position: Position): boolean
  /** True if the position's run is remembered. Streams resume only from such positions. */
  remembers(position: Position): boolean
  /**
   * Begins a new epoch after a rewind, and drops all checkpoints but {@link HIGH_WATERMARK}. Changes from before this run
   * count as acknowledged.
   */
  renewEpoch(): Promise<void>
  /** Removes tombstones that the rule lets go, a batch of them; the horizons rise in the same step. */
  collect(rule: CollectionRule): Promise<number>
  /** The traces of collected tombstones. */
  horizons(): readonly Horizon[]
  /** Raises horizons to those of a peer after a repair. A stamp of 0 starts tracking a key. */
  raiseHorizons(horizons: readonly Pick<Horizon, 'key' | 'stamp'>[]): Promise<void>
  /**
   * Versions that an operator has to decide on, in order of path.
   * @param after only those of later paths than this one
   */
  withheld(limit: number, after?: string): Promise<Withheld[]>
  /** The number of withheld versions. */
  readonly withheldCount: number
  /**
   * Decides on withheld versions: `release` takes them in; `drop` deletes them everywhere, by tombstones of
   * their own stamps. Resolves to how many there were.
   */
  resolveWithheld(paths: readonly string[], how: 'release' | 'drop'): Promise<number>
  /** Corrects the clock that judges drift by `offsetNs`: the leader's time minus this node's. */
  correctClock(offsetNs: bigint): void
  /** Restamps unacknowledged local versions from a wrong clock, in their order. */
  restamp(): Promise<number>
  /** Versions that are deferred for their stamps, soonest first. */
  aside(limit: number): Promise<Entry[]>
  /** The newest {@link MAX_OVERRULED} deferred versions that a later write overruled, oldest first. */
  overruled(limit: number): Promise<Entry[]>
}
