import {
  type Acknowledgement,
  type Position,
  HIGH_WATERMARK,
  type Store,
} from '../../store/store.ts'
import type { Hello, Resume } from './messages.ts'

/** True for the peer's current epoch, and for its former epochs that ended without data loss. */
export function isItsEpoch({ epoch, previousEpochs }: Hello, other: string): boolean {
  return epoch === other || previousEpochs.includes(other)
}

/** True for this store's current epoch, and for its former epochs that ended without data loss. */
export function isOwnEpoch({ epoch, formerly }: Store, other: string): boolean {
  return epoch === other || formerly.includes(other)
}

/**
 * The peer's saved acknowledgement, from its current or a former epoch; undefined if there is none. The position is 0
 * if this store has since lost that history.
 */
export function savedAckOf(
  store: Store,
  peer: Hello,
  key: string,
): Pick<Acknowledgement, 'epoch' | 'seq'> | undefined {
  const saved = store.acknowledged(peer.nodeId, key)
  if (saved === undefined || !isItsEpoch(peer, saved.epoch)) return undefined
  return { epoch: saved.epoch, seq: isOwnEpoch(store, saved.ownEpoch) ? saved.seq : 0 }
}

/** True if the peer has acknowledged the change under the key, in its current epoch. */
export function hasAcknowledged(store: Store, peer: Hello, key: string, seq: number): boolean {
  const ack = savedAckOf(store, peer, key)
  return ack?.epoch === peer.epoch && ack.seq >= seq
}

/**
 * Builds the `resume` message from the checkpoints of the peer's feed. The peer detects its own rollback if it lacks
 * one of these positions. Former epochs are included, since it may have ended one after a rollback.
 */
export function resumeOf(store: Store, peer: Hello, keys: readonly string[]): Resume {
  const known = (key: string): Position | undefined => {
    const position = store.checkpoint(peer.nodeId, key)
    return position !== undefined && isItsEpoch(peer, position.epoch) ? position : undefined
  }
  const later = laterEpochSeen(store, peer, keys)
  const positions = keys.map((key) => {
    // An impossible position makes the peer detect that it was rolled back to an ended epoch.
    if (later !== undefined) return { epoch: peer.epoch, run: later, seq: Number.MAX_SAFE_INTEGER }
    return known(key)
  })
  return { kind: 'resume', positions, seen: known(HIGH_WATERMARK) }
}

/** True if the position proves that this store was rolled back. */
export function provesRewind(store: Store, position: Position | undefined): boolean {
  if (position === undefined || store.knows(position)) return false
  return isOwnEpoch(store, position.epoch)
}

/** A later epoch in which the peer was already seen, if any. Only a rollback returns a store to an earlier one. */
function laterEpochSeen(store: Store, peer: Hello, keys: readonly string[]): string | undefined {
  const seen = store.checkpoint(peer.nodeId, HIGH_WATERMARK)
  if (seen === undefined || isItsEpoch(peer, seen.epoch)) return undefined
  const wasThere = keys.some(
    (key) =>
      store.checkpoint(peer.nodeId, key)?.epoch === peer.epoch ||
      store.acknowledged(peer.nodeId, key)?.epoch === peer.epoch,
  )
  return wasThere ? seen.epoch : undefined
}
