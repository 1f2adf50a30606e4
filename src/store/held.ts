import type { Entry } from '../core/entry.ts'

/**
 * Stamps of the versions that a local version replaced; `Group.restamp` must stay above them. For a peer's version: the
 * stamp of a newer, collected tombstone, as a floor for the next write.
 */
export interface Replaced {
  /** The highest replaced stamp that peers are known to have; 0 if none. */
  readonly known: bigint
  /** The lowest sequence number and highest stamp of replaced local versions that no peer had acknowledged. */
  readonly own?: { readonly seq: number; readonly stamp: bigint }
}

/** In the place of a peer: the version was joined here of two others, so no peer has it yet. */
export const JOINED = '+'

/** The stored record of a path. */
export interface Held {
  /** The newest version, tombstones included. Feed, digests and peers go by it. */
  readonly entry: Entry
  readonly seq: number
  /** The peer it came from; empty if written here; or {@link JOINED}. */
  readonly from: string
  /** The visible entry while the newest version is deferred; null if there is none. */
  readonly visibleEntry?: Entry | null
  readonly replaced?: Replaced | undefined
}

/** The entry that readers see. */
export function visible(held: Held | undefined): Entry | undefined {
  if (held === undefined) return undefined
  if (held.visibleEntry !== undefined) return held.visibleEntry ?? undefined
  return held.entry.data === null ? undefined : held.entry
}
