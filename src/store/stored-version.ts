import type { Entry } from '../core/entry.ts'

/**
 * The timestamps of the versions that a record has overwritten. A clock correction may lower the record's own
 * timestamp. It must stay above these, or a peer's copy of an overwritten version would win.
 */
export interface Replaced {
  /** The highest timestamp among the path's earlier versions that some peer is known to have; 0 if there is none. */
  readonly known: bigint
  /**
   * Describes this path's local writes that were overwritten before any peer acknowledged them. `stamp` is their
   * highest timestamp. Until a peer acknowledges the sequence number `seq`, it has acknowledged none above `known`.
   */
  readonly own?: {
    readonly seq: number
    readonly stamp: bigint
    /** The sequence number of the last of these writes, if the record is only its backfill. */
    readonly sourceSeq?: number
  }
}

/** Stored instead of a source peer's id when this node created a version by merging two others. */
export const JOINED = '+'

/** The stored record of a path. */
export interface StoredVersion {
  /** The newest version, possibly a tombstone. The change feed, digests and replication use this version. */
  readonly entry: Entry
  readonly seq: number
  /** The version's source: a peer's id, empty for a local write, or {@link JOINED} if merged on this node. */
  readonly from: string
  /** The older entry shown to readers while the newest version has a future timestamp. Null if none is shown. */
  readonly visibleEntry?: Entry | null
  readonly replaced?: Replaced | undefined
}

/** Returns a record's entry as readers see it; undefined if it is deleted, or has only a future-dated version. */
export function visible(stored: StoredVersion | undefined): Entry | undefined {
  if (stored === undefined) return undefined
  if (stored.visibleEntry !== undefined) return stored.visibleEntry ?? undefined
  return stored.entry.data === null ? undefined : stored.entry
}
