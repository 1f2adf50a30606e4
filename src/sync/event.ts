import type { SkerryError } from '../core/errors.ts'

/** A replication event for operators. Repeats are reported once. */
export type SyncEvent =
  | {
      /** The link has opened, and changes flow in both directions. */
      readonly type: 'linked'
      readonly peer: string
      /** The address, if this node opened the link. */
      readonly url: string | undefined
      readonly keys: readonly string[]
      /** The peer's clock minus this node's, in milliseconds. */
      readonly clockOffsetMs: number
    }
  | {
      /** A linked peer's clock offset exceeds the allowed drift. */
      readonly type: 'drifted'
      readonly peer: string
      /** The peer's clock minus this node's, in milliseconds. */
      readonly clockOffsetMs: number
    }
  | {
      /** The peer's clock offset is back within the allowed drift. */
      readonly type: 'steadied'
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
      /** The addresses of both processes, where known. */
      readonly addresses: readonly string[]
    }
  | {
      /** This node withholds more of the peer's versions, since they may undo a delete. An operator must decide. */
      readonly type: 'withheld'
      readonly peer: string
      readonly count: number
    }
  | {
      /** The peer withholds more of this node's versions, until an operator decides there. */
      readonly type: 'unaccepted'
      readonly peer: string
      readonly count: number
    }
  | {
      /** This node's leader announced a move; `refusal` is set if this node won't follow. */
      readonly type: 'relocation'
      readonly peer: string
      /** Undefined if the move was withdrawn. */
      readonly url: string | undefined
      readonly refusal: string | undefined
    }
  | {
      /** A follower answered this leader's announced move; `refusal` is set if it won't follow. */
      readonly type: 'relocation-known'
      readonly peer: string
      readonly url: string | undefined
      readonly refusal: string | undefined
    }
  | {
      /** This node began a new epoch, after a rollback of its data or a correction of its clock. */
      readonly type: 'renewed'
      readonly epoch: string
    }
