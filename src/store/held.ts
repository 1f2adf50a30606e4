import type { Entry } from '../core/entry.ts'

/**
 * The timestamps of a path's overwritten versions or purged tombstone. When a clock error is corrected, the current
 * version's new timestamp must stay above these. Otherwise an older version could win on a peer.
 */
export interface Replaced {
  /** The highest timestamp among the path's overwritten versions that reached a peer; 0 if there are none. */
  readonly known: bigint
  /**
   * Describes the local writes that were overwritten before any peer acknowledged them: their lowest sequence number
   * and highest timestamp.
   */
  readonly own?: { readonly seq: number; readonly stamp: bigint }
}

/** A placeholder for the sending peer's id. It marks a version made here by merging two, which no peer has yet. */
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
