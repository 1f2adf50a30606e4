import type { CollectionRule } from '../../store/replication.ts'

/** Peers that replicate with this store over a non-native protocol, such as pivot. They acknowledge no changes. */
export interface UnlinkedPeers {
  /** Loads the stored records of the peers that use other protocols. Does nothing once a load has succeeded. */
  load(): Promise<void>
  /** True if a peer using another protocol was ever recorded. Even a removed peer may still hold deleted entries. */
  readonly any: boolean
  /** True if the peer at the address currently shares keys. */
  sharesAt(address: string): boolean
  /** Stops keeping tombstones for a peer; false if none were kept. */
  drop(name: string): Promise<boolean>
  /**
   * Lists the peers that tombstone collection must wait for.
   * @param expired the timestamp up to which tombstones have expired; peers silent since then are left out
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
