import type { Entry } from '../core/entry.ts'

/**
 * Timestamps of overwritten versions, which a clock correction must stay above. On a peer's version: the timestamp of
 * a newer, garbage-collected tombstone, which the next write must exceed.
 */
export interface Replaced {
  /** The highest timestamp of an overwritten version that peers are known to have; 0 if none. */
  readonly known: bigint
  /** The lowest sequence number and highest stamp of replaced local versions that no peer had acknowledged. */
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
