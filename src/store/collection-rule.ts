/** The conditions under which tombstones are collected. */
export interface CollectionRule {
  /** The peers that must acknowledge a tombstone before it is collected, if they replicate its path. */
  readonly waitFor: readonly {
    readonly peer: string
    readonly epoch: string
    /** The paths and globs replicated with the peer. */
    readonly keys: readonly string[]
    /** False for paths that the peer can't store, and so never acknowledged. Default: all paths are accepted. */
    readonly takes?: ((path: string) => boolean) | undefined
  }[]
  /** Tombstones with a timestamp up to this value are collected even if unacknowledged. */
  readonly expired: bigint
  /** True if a linked peer still waits for the change. Its tombstone stays, even if expired. */
  readonly isOwed?: (path: string, seq: number) => boolean
  /** True if deletes at the path must reach another node. A local tombstone is kept until a peer acknowledges it. */
  readonly isAwaited?: (path: string) => boolean
  /** True if a peer never gets the delete but keeps sending the entry. Its tombstone stays, even if expired. */
  readonly stays?: (path: string) => Promise<boolean>
  /** Replicated paths and globs to start tracking a garbage-collection horizon for. */
  readonly keys: readonly string[]
  /** False if no other node can have the deleted entries, so collected timestamps need not be remembered. */
  readonly linked: boolean
}
