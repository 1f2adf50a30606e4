import type { CollectionRule } from '../../store/replication.ts'

/** Tracks peers that replicate over another protocol than Skerry's own. They never acknowledge changes. */
export interface UnlinkedPeers {
  /** Loads the stored records of the peers that use the pivot HTTP protocol. Does nothing once a load has succeeded. */
  load(): Promise<void>
  /** True if a peer ever replicated by another protocol. Even a removed one may still hold deleted entries. */
  readonly any: boolean
  /** True if this node currently replicates any paths with the peer at `address`. */
  sharesAt(address: string): boolean
  /** Stops keeping tombstones for a peer; false if none were kept. */
  drop(name: string): Promise<boolean>
  /**
   * Lists the peers that must acknowledge a tombstone before it is purged.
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
