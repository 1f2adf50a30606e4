import type { CollectionRule } from '../../store/replication.ts'

/** Peers that share keys of the store by another protocol, such as pivot's. They send no acknowledgements. */
export interface UnlinkedPeers {
  /** Loads the peers; does nothing after the first success. */
  load(): Promise<void>
  /** True if any such peer was ever recorded. Even a dropped one may still hold entries that were deleted here. */
  readonly any: boolean
  /** True if the peer at the address currently shares keys. */
  sharesAt(address: string): boolean
  /** Stops keeping tombstones for a peer; false if none were kept. */
  drop(name: string): Promise<boolean>
  /**
   * Lists the peers that tombstone collection must wait for.
   * @param expired tombstones up to this stamp have expired, as have peers silent since then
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
