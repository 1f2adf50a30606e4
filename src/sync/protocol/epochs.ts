import {
  type Acknowledgement,
  type Position,
  HIGH_WATERMARK,
  type Store,
} from '../../store/store.ts'
import type { Hello, Resume } from './messages.ts'

/** True if the peer's feed continues the epoch: it is the current one, or a former one that ended without data loss. */
export function isPeerEpoch({ epoch, previousEpochs }: Hello, other: string): boolean {
  return epoch === other || previousEpochs.includes(other)
}

/**
 * True if this store's feed continues the epoch: it is the current one, or a former one that ended without data loss.
 */
export function isOwnEpoch({ epoch, formerly }: Store, other: string): boolean {
  return epoch === other || formerly.includes(other)
}

/**
 * Returns the stored acknowledgement from the peer for a key; undefined if there is none, or the peer has lost data
 * since. The result's `seq` is 0 if this node has lost data since.
 */
export function savedAckOf(
  store: Store,
  peer: Hello,
  key: string,
): Pick<Acknowledgement, 'epoch' | 'seq'> | undefined {
  const saved = store.acknowledged(peer.nodeId, key)
  if (saved === undefined || !isPeerEpoch(peer, saved.epoch)) return undefined
  return { epoch: saved.epoch, seq: isOwnEpoch(store, saved.ownEpoch) ? saved.seq : 0 }
}

/** True if the peer has acknowledged the change `seq` under the key, and has not begun a new epoch since. */
export function hasAcknowledged(store: Store, peer: Hello, key: string, seq: number): boolean {
  const ack = savedAckOf(store, peer, key)
  return ack?.epoch === peer.epoch && ack.seq >= seq
}

/**
 * Builds the `resume` message, which tells the peer how far this node has merged its feed. A peer that does not know
 * one of these positions detects that it was rolled back.
 */
export function resumeOf(store: Store, peer: Hello, keys: readonly string[]): Resume {
  const known = (key: string): Position | undefined => {
    const position = store.checkpoint(peer.nodeId, key)
    return position !== undefined && isPeerEpoch(peer, position.epoch) ? position : undefined
  }
  const later = laterEpochSeen(store, peer, keys)
  const positions = keys.map((key) => {
    // An impossible position makes the peer detect that it was rolled back to an ended epoch.
    if (later !== undefined) return { epoch: peer.epoch, run: later, seq: Number.MAX_SAFE_INTEGER }
    return known(key)
  })
  return { kind: 'resume', positions, seen: known(HIGH_WATERMARK) }
}

/**
 * True if a peer's checkpoint proves that this store was rolled back: it names a change that the store no longer has.
 */
export function provesRewind(store: Store, position: Position | undefined): boolean {
  if (position === undefined || store.knows(position)) return false
  return isOwnEpoch(store, position.epoch)
}

/** Detects a peer that was rolled back to an earlier epoch; returns the later epoch that this node has seen of it. */
function laterEpochSeen(store: Store, peer: Hello, keys: readonly string[]): string | undefined {
  const seen = store.checkpoint(peer.nodeId, HIGH_WATERMARK)
  if (seen === undefined || isPeerEpoch(peer, seen.epoch)) return undefined
  const wasThere = keys.some(
    (key) =>
      store.checkpoint(peer.nodeId, key)?.epoch === peer.epoch ||
      store.acknowledged(peer.nodeId, key)?.epoch === peer.epoch,
  )
  return wasThere ? seen.epoch : undefined
}
