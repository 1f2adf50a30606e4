import { skerryError } from '../../../core/errors.ts'
import type { ResolvedOptions } from '../options.ts'
import type { PeerBook, PlacedPeer } from '../peers/peers.ts'
import type { ReplicaPage, ReplicaRange, ReplicaStore } from '../peers/storage.ts'
import type { PeerTransport, Replica } from '../peers/transport.ts'
import type { WalkSource } from './walk.ts'

export interface ReachableNodes {
  readonly sources: readonly WalkSource[]
  readonly down: readonly string[]
}

/** Uniform read and write access to the replicas on this node and its peers, with a timeout for peers. */
export class Nodes {
  readonly #options: ResolvedOptions
  readonly #store: ReplicaStore
  readonly #transport: PeerTransport
  readonly #peers: PeerBook

  constructor(
    options: ResolvedOptions,
    store: ReplicaStore,
    transport: PeerTransport,
    peers: PeerBook,
  ) {
    this.#options = options
    this.#store = store
    this.#transport = transport
    this.#peers = peers
  }

  get localId(): string {
    return this.#options.id
  }

  /**
   * Checks that this node knows all of its peers.
   * @throws SKERRY_EVENTS_INCOMPLETE
   */
  assertKnown(): void {
    if (this.#peers.isComplete) return
    throw skerryError('EVENTS_INCOMPLETE', 'members of the cluster, which this node has not joined')
  }

  all(): ReachableNodes {
    const local: WalkSource = {
      id: this.localId,
      range: (range) => this.#store.rangeReplicas(range),
    }
    const { list } = this.#peers
    return {
      sources: [
        local,
        ...list.filter(({ available }) => available).map((peer) => this.#sourceOf(peer)),
      ],
      down: list.filter(({ available }) => !available).map(({ id }) => id),
    }
  }

  /** Fetches the smallest possible page of a peer's events. Each page also carries the peer's retention cutoffs. */
  first(peer: PlacedPeer): Promise<ReplicaPage> {
    return this.#sourceOf(peer).range({ from: '', limit: 1, digests: true })
  }

  async put(id: string, replica: Replica): Promise<void> {
    if (id === this.localId) await this.#store.writeReplica(replica.key, replica.text)
    else await this.#withTimeout(this.#transport.put(this.#peer(id).peer, replica))
  }

  async get(id: string, key: string): Promise<string | undefined> {
    if (id === this.localId) return this.#store.readReplica(key)
    return this.#withTimeout(this.#transport.get(this.#peer(id).peer, key))
  }

  #sourceOf(placed: PlacedPeer): WalkSource {
    const range = (range: ReplicaRange) =>
      this.#withTimeout(this.#transport.range(placed.peer, range))
    return { id: placed.id, range }
  }

  #peer(id: string): PlacedPeer {
    const placed = this.#peers.get(id)
    if (!placed) throw skerryError('EVENTS_PEER_INVALID', `'${id}' is not known (any more)`)
    return placed
  }

  /** Rejects if the peer does not answer within the replica timeout. */
  #withTimeout<T>(answer: Promise<T>): Promise<T> {
    const { env, replicaTimeoutMs } = this.#options
    return new Promise<T>((resolve, reject) => {
      const cancel = env.setTimer(replicaTimeoutMs, () => {
        reject(skerryError('EVENTS_SILENT', replicaTimeoutMs))
      })
      answer.then(resolve, reject).finally(cancel)
    })
  }
}
