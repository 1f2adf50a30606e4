import type { Store } from '../../store/store.ts'
import type { KnownPeer, KnownPeers } from '../peers/known.ts'
import type { ReplicationPosition } from '../peers/lag.ts'
import type { Session } from '../link/session.ts'

/** The final positions of an ended link. */
interface FinalPositions {
  readonly epoch: string
  readonly positions: ReadonlyMap<string, number>
}

/**
 * Each known peer's acknowledged position in this store's feed, from its current or last link. For a peer not linked
 * since startup it is the saved position, which may lag slightly.
 */
export class ReplicationPositions {
  readonly #store: Store
  readonly #known: KnownPeers
  readonly #session: (nodeId: string) => Session | undefined
  readonly #ofEndedLinks = new Map<string, FinalPositions>()

  /** @param session returns the session of a linked node */
  constructor(store: Store, known: KnownPeers, session: (nodeId: string) => Session | undefined) {
    this.#store = store
    this.#known = known
    this.#session = session
  }

  /** Drops the last link's positions when a peer is admitted again. */
  begin(nodeId: string): void {
    this.#ofEndedLinks.delete(nodeId)
  }

  /** Keeps the positions of an ended link. */
  end(nodeId: string, epoch: string, session: Session | undefined): void {
    const positions = new Map<string, number>()
    for (const key of session?.sharing.sent ?? []) {
      const position = session?.position(key)
      if (position !== undefined) positions.set(key, position)
    }
    this.#ofEndedLinks.set(nodeId, { epoch, positions })
  }

  get all(): ReplicationPosition[] {
    for (const nodeId of this.#ofEndedLinks.keys()) {
      if (this.#known.get(nodeId)?.forgotten !== false) this.#ofEndedLinks.delete(nodeId)
    }
    return this.#known.all.flatMap((peer) => this.of(peer))
  }

  /** A peer's position for each shared key; none if it is forgotten, or away and not durable. */
  of(peer: KnownPeer): ReplicationPosition[] {
    const session = this.#session(peer.nodeId)
    if (peer.forgotten || (!peer.durable && session === undefined)) return []
    const keys = session?.sharing.sent ?? this.#known.sharedWith(peer)
    return keys.map((key) => {
      const position = session?.position(key) ?? this.#lastAcked(peer, key)
      return { store: this.#store, peer: peer.nodeId, key, position }
    })
  }

  #lastAcked({ nodeId, epoch }: KnownPeer, key: string): number {
    const said = this.#store.acknowledged(nodeId, key)
    const kept = said?.epoch === epoch ? said.seq : 0
    const left = this.#ofEndedLinks.get(nodeId)
    return left?.epoch === epoch ? Math.max(kept, left.positions.get(key) ?? 0) : kept
  }
}
