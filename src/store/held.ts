import type { Entry } from '../core/entry.ts'

/**
 * What a version that was written here took the place of. It was made knowing all of that, so it stays above it when
 * it gets a lower stamp; see `Group.restamp`. Of a version of a peer: the delete above it that was forgotten here, over
 * which the next write has to be.
 */
export interface Replaced {
  /** The highest stamp of what others have, as far as this node knew; 0 if there was nothing. */
  readonly known: bigint
  /** Of versions of this node that nobody was known to have: the lowest number and the highest stamp. */
  readonly own?: { readonly seq: number; readonly stamp: bigint }
}

/** In the place of a peer: the version was joined here of two others, so no peer has it yet. */
export const JOINED = '+'

/** What a store holds for a path. */
export interface Held {
  /** The newest version, tombstones included: what feed, digest and peers know. */
  readonly entry: Entry
  readonly seq: number
  /** The peer it came from; empty if written here; or {@link JOINED}. */
  readonly from: string
  /** While the newest version is deferred: what readers see instead (null: nothing). */
  readonly visibleEntry?: Entry | null
  /** What it took the place of, or what was deleted after it and forgotten here. */
  readonly replaced?: Replaced | undefined
}

/** What readers see of it. */
export function visible(held: Held | undefined): Entry | undefined {
  if (held === undefined) return undefined
  if (held.visibleEntry !== undefined) return held.visibleEntry ?? undefined
  return held.entry.data === null ? undefined : held.entry
}
