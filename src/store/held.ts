import type { Entry } from '../core/entry.ts'

/**
 * Timestamps of a path's overwritten versions, or of its garbage-collected tombstone. A clock correction must keep the
 * current version's timestamp above them, or an older version could win on a peer.
 */
export interface Replaced {
  /** The highest timestamp of an overwritten version that peers are known to have; 0 if none. */
  readonly known: bigint
  /** Summarises the overwritten local versions that no peer had acknowledged: lowest sequence number, highest timestamp. */
  readonly own?: { readonly seq: number; readonly stamp: bigint }
}

/** Placeholder peer id for a version that this node merged from two versions, so no peer has it yet. */
export const JOINED = '+'

/** The stored record of a path. */
export interface Held {
  /** The newest version, possibly a tombstone. The change feed, digests and replication use this version. */
  readonly entry: Entry
  readonly seq: number
  /** The peer that sent the version; empty for a local write; {@link JOINED} for a local merge. */
  readonly from: string
  /** The entry shown while the newest version is hidden for its future timestamp; null if there is none. */
  readonly visibleEntry?: Entry | null
  readonly replaced?: Replaced | undefined
}

/** The entry that readers see. */
export function visible(held: Held | undefined): Entry | undefined {
  if (held === undefined) return undefined
  if (held.visibleEntry !== undefined) return held.visibleEntry ?? undefined
  return held.entry.data === null ? undefined : held.entry
}
