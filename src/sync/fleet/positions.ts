import type { KnownPeer } from '../peers/known.ts'
import { type KeyLag, LagSurvey, type ReplicationPosition } from '../peers/lag.ts'
import type { SyncContext } from '../link/context.ts'
import type { Link } from '../link/link.ts'

/**
 * Tracks how far each known peer has acknowledged this store's change feed. If a peer has not connected since startup,
 * its position comes from disk and may be slightly out of date.
 */
export class ReplicationPositions {
  readonly survey: LagSurvey
  readonly #context: SyncContext
  /**
   * For each disconnected peer, how far it had acknowledged this node's changes when its connection ended. The
   * positions are valid only while the peer has the same `epoch`, the id of its data history.
   */
  readonly #finalPositions = new Map<string, { epoch: string; positions: Map<string, number> }>()

  constructor(context: SyncContext) {
    this.#context = context
    this.survey = new LagSurvey(context.env, () => this.all)
  }

  /** Forgets the replication positions saved from a peer's previous connection, when the peer reconnects. */
  begin(nodeId: string): void {
    this.#finalPositions.delete(nodeId)
  }

  end({ peer, session }: Link): void {
    const positions = new Map<string, number>()
    for (const key of session?.sharing.sent ?? []) {
      const position = session?.position(key)
      if (position !== undefined) positions.set(key, position)
    }
    this.#finalPositions.set(peer!.nodeId, { epoch: peer!.epoch, positions })
  }

  get all(): ReplicationPosition[] {
    for (const nodeId of this.#finalPositions.keys()) {
      if (this.#context.known.get(nodeId)?.forgotten !== false) this.#finalPositions.delete(nodeId)
    }
    return this.#context.known.all.flatMap((peer) => this.of(peer))
  }

  /**
   * Lists how far a peer has acknowledged this node's change feed, for each replicated path or glob. The list is empty
   * for a peer removed by an operator, and for a disconnected peer without a disk.
   */
  of(peer: KnownPeer): ReplicationPosition[] {
    const session = this.#context.admitted.get(peer.nodeId)?.session
    if (peer.forgotten || (!peer.durable && session === undefined)) return []
    const keys = session?.sharing.sent ?? this.#context.known.sharedWith(peer)
    return keys.map((key) => {
      const { store } = this.#context
      // A peer hears only every few seconds how far the changes of other peers have moved the feed.
      const acked = session?.hasAll(key) ? store.seq : session?.position(key)
      const position = acked ?? this.#lastAcked(peer, key)
      return { store, peer: peer.nodeId, key, position }
    })
  }

  lagOf(peer: KnownPeer): KeyLag[] {
    return this.of(peer).map((position) => this.survey.of(position))
  }

  #lastAcked({ nodeId, epoch }: KnownPeer, key: string): number {
    const ack = this.#context.store.acknowledged(nodeId, key)
    const saved = ack?.epoch === epoch ? ack.seq : 0
    const final = this.#finalPositions.get(nodeId)
    return final?.epoch === epoch ? Math.max(saved, final.positions.get(key) ?? 0) : saved
  }
}
