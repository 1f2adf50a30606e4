import type { CollectionRule } from '../../store/replication.ts'

/** Tracks the peers that replicate by the HTTP protocol of the Go library pivot. They acknowledge no changes. */
export interface UnlinkedPeers {
  /** Loads the stored records of the peers that use the pivot HTTP protocol. Does nothing once a load has succeeded. */
  load(): Promise<void>
  /** True if this node ever had a peer on the pivot HTTP protocol. Even a former one may hold deleted entries. */
  readonly any: boolean
  /** True if the peer at `address` currently replicates with this node by the pivot HTTP protocol. */
  sharesAt(address: string): boolean
  /** Stops keeping tombstones for the named peer. Returns false if none were being kept for it. */
  drop(name: string): Promise<boolean>
  /**
   * Lists the peers for which tombstones are kept until they expire.
   * @param expired the expiry cutoff for tombstones; peers last heard from before this time are omitted
   */
  waitFor(expired: bigint): CollectionRule['waitFor']
}

export const NO_UNLINKED_PEERS: UnlinkedPeers = {
  load: () => Promise.resolve(),
  any: false,
  sharesAt: () => false,
  drop: () => Promise.resolve(false),
  waitFor: () => [],
}

/** The peers of the pivot protocol that count for the commit level of a write. */
export interface UnlinkedReplicas {
  readonly sharing: readonly { readonly nodeId: string; readonly keys: readonly string[] }[]
  /**
   * Starts checking which pivot peers have these changes (path → sequence number).
   * @param progressed called with a peer that has received some
   * @returns a function to call when the write no longer waits
   */
  ask(changes: ReadonlyMap<string, number>, progressed: (peer: string) => void): () => void
  /** True if the peer is known to have changes that were asked about. */
  has(peer: string, changes: ReadonlyMap<string, number>): boolean
}
