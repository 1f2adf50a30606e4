import type { Entry } from '../core/entry.ts'

/**
 * The timestamps of a path's earlier versions, including any purged tombstone. They are needed when the current version
 * gets a new timestamp after a clock error. The new timestamp must be higher than all of them. Otherwise an earlier
 * version could win on a peer.
 */
export interface Replaced {
  /** The highest timestamp of any earlier version of this path that was replicated to a peer; 0 if none was. */
  readonly known: bigint
  /**
   * Describes this path's local writes that were overwritten before any peer acknowledged them. `seq` is the lowest
   * sequence number among these writes. `stamp` is the highest timestamp.
   */
  readonly own?: { readonly seq: number; readonly stamp: bigint }
}

/** Stored instead of a source peer's id when this node created a version by merging two others. */
export const JOINED = '+'

/** The stored record of a path. */
export interface Held {
  /** The newest version, possibly a tombstone. The change feed, digests and replication use this version. */
  readonly entry: Entry
  readonly seq: number
  /** The version's source: a peer's id, empty for a local write, or {@link JOINED} if merged on this node. */
  readonly from: string
  /** The older entry shown to readers while the newest version has a future timestamp. Null if none is shown. */
  readonly visibleEntry?: Entry | null
  readonly replaced?: Replaced | undefined
}

/** The entry that readers see. */
export function visible(held: Held | undefined): Entry | undefined {
  if (held === undefined) return undefined
  if (held.visibleEntry !== undefined) return held.visibleEntry ?? undefined
  return held.entry.data === null ? undefined : held.entry
}
