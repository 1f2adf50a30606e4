import { MAX_AUTHOR_LENGTH } from '../core/author.ts'
import type { Entry } from '../core/entry.ts'
import type { Turns } from '../core/turns.ts'
import type { Edit, Receipts } from '../core/members/edit.ts'
import type { CreationIndex } from './creation-index.ts'
import type { DiskHealth } from './disk-health.ts'
import type { RangeDelete } from './range-delete.ts'

/**
 * Decides from the visible entry: JSON text to write, null to delete, undefined to change nothing.
 * @param isDamaged true if something is there that the disk has damaged, so that nobody can see it
 */
export type Decide = (held: Entry | undefined, isDamaged?: boolean) => string | null | undefined

/** A principal with its rights. */
export interface Writer {
  readonly name?: string
  /** True if a token proves the name. */
  readonly authenticated?: boolean
  may(verb: 'write', pattern: string): boolean
}

/** The name that a token proves of a writer; undefined without a token. */
export function principalName(writer: Writer | undefined): string | undefined {
  return writer?.authenticated === true ? writer.name : undefined
}

/** The writer's name as versions keep it. */
export function authorName(writer: Writer | undefined): string | undefined {
  return principalName(writer)?.slice(0, MAX_AUTHOR_LENGTH)
}

/** A local write; the store stamps it. */
export interface Write {
  /** The principal whose rights listeners check. Default: this process. */
  readonly by?: Writer | undefined
  /** The path, or a function that mints one from the stamp and is called again if the path is taken. */
  readonly path: string | ((stamp: bigint) => string)
  readonly decide: Decide
  /** Names the members that the write is about, so that it merges with changes of others. Default: it replaces all. */
  readonly edit?: ((seen: Entry) => Edit | undefined) | undefined
  /**
   * Marks a delete by a rule. Its tombstone takes the stamp and origin of the removed version, so all nodes make the same
   * one and any newer write beats it. It skips a path with a deferred version.
   */
  readonly inferred?: true
  /** Writes the same data under a new stamp, so that peers prefer it. History gets no new version. */
  readonly restated?: true
}

/** The result of a write. */
export interface Written {
  /** The newest version of the path, tombstones included; undefined if it never held anything. */
  readonly entry: Entry | undefined
  /** False if the decision was to leave it, and nothing was written. */
  readonly changed: boolean
  /** The number of that change in the feed; 0 if there never was one. */
  readonly seq: number
}

/** A write that a client stamped by its own clock, maybe long ago while it was cut off. */
export interface Delivery extends Pick<Write, 'edit'> {
  /** As in {@link Write}. */
  readonly by?: Writer | undefined
  readonly path: string
  readonly stamp: bigint
  readonly decide: Decide
  /** Decides the version for the history if the write comes too late. Default: none. */
  readonly lost?: Decide
  /** For an addition: the client's earlier ones. */
  readonly receipts?: Receipts | undefined
  /** Its place in the client's outbox, which stays the same under any origin. Older clients name none. */
  readonly place?: OutboxPlace | undefined
}

/** Identifies a write, or all writes of a batch. */
export interface OutboxPlace {
  /** The origin under which it was first delivered. */
  readonly outbox: string
  /** The stamp of the unsettled write before it, or 0; and its own last stamp. */
  readonly span: readonly [after: bigint, last: bigint]
}

/** The result of a delivery. */
export interface Delivered {
  readonly path: string
  /**
   * `written`; `overruled`, a newer version is there; `known`, it had been delivered before; `left`, its decision
   * was to leave things; `ahead`, its stamp is further ahead than clocks may drift, and nothing was done; `passed`,
   * it was never taken, and its origin has delivered later ones since.
   */
  readonly outcome: 'written' | 'overruled' | 'known' | 'left' | 'ahead' | 'passed'
}

/** A change of the feed: the newest version of a path, with the visible entries before and after. */
export interface Change {
  readonly seq: number
  readonly entry: Entry
  readonly before: Entry | undefined
  readonly after: Entry | undefined
  /** The node it came from by a link; empty if it was written here, `+` if it was joined here of two versions. */
  readonly from: string
  /** The range delete of which the tombstone is: readers have seen nothing there since that was made. */
  readonly range?: RangeDelete
  /** The writer, if the write named one. It is told in this process only, and kept nowhere. */
  readonly by?: Writer | undefined
}

/** Changes that became durable together; those of one atomic write are never split. */
export interface Commit {
  readonly changes: readonly Change[]
  /** The newest sequence number now durable. */
  readonly seq: number
  /** The store has missed the single steps of these changes, so their `before` may be wrong. */
  readonly summarized?: true
  /** Globs that were emptied before these changes; their tombstones come in later commits. */
  readonly deleted?: readonly string[]
  /** The store has lost changes and can't name them: any copy of its entries has to be read anew. */
  readonly rewound?: true
}

/** The entries that readers see of a glob, and the sequence number at which they see it. */
export interface Listing {
  readonly seq: number
  readonly entries: Entry[]
}

/** A stretch of the change feed. */
export interface FeedPage {
  readonly changes: readonly Pick<Change, 'seq' | 'entry' | 'from'>[]
  /** Every change up to here is in the page or older; where the next page begins. */
  readonly upTo: number
}

/** The part of a store for users of the data, who read, write and follow entries. */
export interface EntryStore {
  readonly nodeId: string
  /** Random; new whenever the store's history may have been lost or rewound. */
  readonly epoch: string
  /** Random; new at each start. */
  readonly run: string
  /** The newest durable sequence number. */
  readonly seq: number
  /** False if it is gone when the process ends. */
  readonly durable: boolean
  /** True if writes take effect in the order in which they were asked for, though none is over yet. */
  readonly keepsOrder?: boolean
  /** False while the store's backend is out of reach. */
  readonly available?: boolean
  /** Health of its disk; left out by a store that can't tell. */
  readonly disk?: DiskHealth
  /** Left out by a store that has to go through all entries of a glob to put them in order. */
  readonly creations?: CreationIndex
  /** The entry that readers see at the path. */
  read(path: string): Promise<Entry | undefined>
  /** Reads without waiting. Only local stores have it, and it fails while the disk is reopened. */
  readNow?(path: string): Entry | undefined
  /** The entries that readers see under the path, glob or `**`, in no particular order. */
  list(pattern: string): Promise<Listing>
  /**
   * Shows what {@link EntryStore.list} would return to `visitor`, entry by entry, without holding it all in memory.
   * Resolves to the sequence number at which readers see it.
   * @param turns lets others have their turn between two entries; a store may ignore it
   */
  visit(pattern: string, visitor: (entry: Entry) => void, turns?: Turns): Promise<number>
  /**
   * Writes all or nothing.
   * @throws SKERRY_WRITE_FAILED if the disk failed; then nothing was written
   * @throws whatever `decide` throws; then nothing was written
   */
  write(writes: readonly Write[]): Promise<Written[]>
  /** Deletes all matches of a glob atomically, and resolves to their number. If `allow` throws, nothing is deleted. */
  deleteAll?(glob: string, allow: (path: string) => void, by?: Writer): Promise<number>
  /**
   * Applies a client's writes under its own stamps and origin; each counts only if it is the newest version. Clients
   * deliver in the order of their stamps. A repeated write is `known` and changes nothing.
   */
  deliver(origin: string, deliveries: readonly Delivery[]): Promise<Delivered[]>
  /** Calls the listener with each commit, in order. Returns how to stop it. */
  watch(listener: (commit: Commit) => void): () => void
  /** The changes after `seq`, oldest first, a page of them. The older ones of a path may be missing. */
  changesAfter(seq: number, limit: number): Promise<FeedPage>
  /** Wall time in nanoseconds, corrected by the clocks of other nodes. */
  time(): bigint
}
