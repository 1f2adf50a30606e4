import type { Entry } from '../core/entry.ts'

/**
 * The timestamps of a path's earlier versions, including a purged tombstone. Correcting a clock error gives the current
 * version a new timestamp. That timestamp must exceed these, or an earlier version could win on a peer.
 */
export interface Replaced {
  /** The highest timestamp among the path's overwritten versions that reached a peer; 0 if there are none. */
  readonly known: bigint
  /**
   * A summary of the local writes that were overwritten before any peer acknowledged them. `seq` is their lowest
   * sequence number, and `stamp` is their highest timestamp.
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
  /** The entry that readers see while a future-dated version is hidden. Null if they see no entry. */
  readonly visibleEntry?: Entry | null
  readonly replaced?: Replaced | undefined
}

/** The entry that readers see. */
export function visible(held: Held | undefined): Entry | undefined {
  if (held === undefined) return undefined
  if (held.visibleEntry !== undefined) return held.visibleEntry ?? undefined
  return held.entry.data === null ? undefined : held.entry
}
