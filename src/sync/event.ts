import type { SkerryError } from '../core/errors.ts'

/** An event of replication that an operator should see in the log. */
export type SyncEvent =
  | {
      /** The link has opened, and changes flow in both directions. */
      readonly type: 'linked'
      readonly peer: string
      /** The peer's URL if this node opened the connection; undefined if the peer did. */
      readonly url: string | undefined
      readonly keys: readonly string[]
      /** The peer's clock minus this node's, in milliseconds. */
      readonly clockOffsetMs: number
    }
  | {
      /** A peer's clock offset now exceeds the allowed drift (`drifted`), or is back within it (`steadied`). */
      readonly type: 'drifted' | 'steadied'
      readonly peer: string
      /** The peer's clock minus this node's, in milliseconds. */
      readonly clockOffsetMs: number
    }
  | {
      readonly type: 'unlinked'
      readonly peer: string
      readonly url: string | undefined
      readonly reason: SkerryError
    }
  | {
      /** Dialing an address failed for a new reason; retries continue. */
      readonly type: 'unreached'
      readonly url: string
      readonly reason: string
    }
  | {
      /** A second process claims the id of a linked peer: one of them has a copied data directory. */
      readonly type: 'cloned'
      readonly peer: string
      readonly addresses: readonly string[]
    }
  | {
      /**
       * The number of versions held for an operator's decision has changed. Such versions may undo a delete.
       * `withheld`: this node holds the peer's versions. `unaccepted`: the peer holds this node's versions.
       */
      readonly type: 'withheld' | 'unaccepted'
      readonly peer: string
      readonly count: number
    }
  | {
      /** `relocation`: the leader announced its new address. `relocation-known`: a follower replied to the leader. */
      readonly type: 'relocation' | 'relocation-known'
      readonly peer: string
      /** The leader's new address; undefined if the leader has withdrawn its announcement of an address change. */
      readonly url: string | undefined
      /** The follower's reason for not using the new address, if it refuses. */
      readonly refusal: string | undefined
    }
  | {
      /**
       * This node gave its change feed a new epoch (identity), after a rollback of its data or a correction of its
       * clock.
       */
      readonly type: 'renewed'
      readonly epoch: string
    }
