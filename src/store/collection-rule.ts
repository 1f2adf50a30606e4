/** The conditions under which tombstones are collected. */
export interface CollectionRule {
  /** A tombstone goes once each of these that shares its path has acknowledged it in its epoch. */
  readonly waitFor: readonly {
    readonly peer: string
    readonly epoch: string
    /** The key paths that both share. */
    readonly keys: readonly string[]
    /** False for paths that the peer can't take, and so never acknowledged. Default: it takes all. */
    readonly takes?: ((path: string) => boolean) | undefined
  }[]
  /** A tombstone stamped at or below goes whoever of these has acknowledged it. */
  readonly expired: bigint
  /** True if a linked peer still waits for the change. Its tombstone stays, even if expired. */
  readonly isOwed?: (path: string, seq: number) => boolean
  /** True if another node has to learn of deletes at the path. A local tombstone stays until one has it. */
  readonly isAwaited?: (path: string) => boolean
  /** True if a peer never gets the delete but keeps sending the entry. Its tombstone stays, even if expired. */
  readonly stays?: (path: string) => Promise<boolean>
  /** The key paths whose horizons are kept, besides those that have one already. */
  readonly keys: readonly string[]
  /** False if no other node can have the deleted entries: then horizons keep no stamp. */
  readonly linked: boolean
}
