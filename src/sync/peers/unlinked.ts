import type { CollectionRule } from '../../store/replication.ts'

/** Tracks the peers that use another replication protocol than Skerry's. Such peers send no acknowledgements. */
export interface UnlinkedPeers {
  /** Loads the stored records of the peers that use other protocols. Does nothing once a load has succeeded. */
  load(): Promise<void>
  /** True if this store ever had a non-native peer. Removed peers count, as they may still hold deleted entries. */
  readonly any: boolean
  /** True if the peer at the address currently shares keys. */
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
