import { skerryError } from '../../core/errors.ts'
import type { Listener } from '../../core/emitter.ts'
import type { ResolvedOptions } from '../options.ts'
import type { Peer, PeerBook } from '../peers/peers.ts'
import {
  answerOf,
  isReplicaStore,
  type Answer,
  type EventStorage,
  type Recipient,
  type ReplicaStore,
} from '../peers/storage.ts'
import type { Replica } from '../peers/transport.ts'

type PutListener = Listener<[peer: Peer, key: string, event: unknown, callback: Answer]>

/**
 * Delivers a replica to one node: to the local storage, or to a peer through the transport or the
 * user's `_put` listeners.
 */
export class ReplicaSender {
  readonly #options: ResolvedOptions
  readonly #storage: EventStorage | ReplicaStore
  readonly #peers: PeerBook
  readonly #listeners: () => readonly PutListener[]

  constructor(
    options: ResolvedOptions,
    storage: EventStorage | ReplicaStore,
    peers: PeerBook,
    listeners: () => readonly PutListener[],
  ) {
    this.#options = options
    this.#storage = storage
    this.#peers = peers
    this.#listeners = listeners
  }

  send(id: string, replica: Replica, recipient: Recipient): void {
    if (id === this.#options.id) {
      this.#store(replica, recipient)
      return
    }
    const peer = this.#peers.get(id)?.peer
    const listeners = this.#listeners()
    const { transport } = this.#options
    if (!peer) {
      recipient.answer(skerryError('EVENTS_PEER_INVALID', `'${id}' is not known (any more)`))
    } else if (listeners.length > 0) {
      const answer: Answer = (error) => recipient.answer(error)
      for (const put of listeners) call(put, peer, replica, answer)
    } else if (transport) {
      try {
        settle(transport.put(peer, replica), recipient)
      } catch (error) {
        recipient.answer(error ?? NO_REASON)
      }
    } else {
      recipient.answer(skerryError('EVENTS_NO_TRANSPORT'))
    }
  }

  /** True if both storage and transport support batch writes. */
  get canBatch(): boolean {
    const storage = this.#storage
    if (!isReplicaStore(storage) || storage.writeReplicas === undefined) return false
    const { transport } = this.#options
    return transport?.putMany !== undefined && this.#listeners().length === 0
  }

  /** Sends a batch of replicas to a node; requires {@link canBatch}. Resolves to an error or undefined for each. */
  async sendMany(id: string, replicas: readonly Replica[]): Promise<readonly unknown[]> {
    const storage = this.#storage as ReplicaStore
    if (id === this.#options.id) return storage.writeReplicas!(replicas)
    const peer = this.#peers.get(id)?.peer
    if (!peer) throw skerryError('EVENTS_PEER_INVALID', `'${id}' is not known (any more)`)
    return this.#options.transport!.putMany!(peer, replicas)
  }

  /** Sends a replica to a node. Resolves once it is stored, and rejects on failure or timeout. */
  deliver(id: string, replica: Replica): Promise<void> {
    const { env, replicaTimeoutMs } = this.#options
    return new Promise((resolve, reject) => {
      const cancel = env.setTimer(replicaTimeoutMs, () => {
        reject(skerryError('EVENTS_SILENT', replicaTimeoutMs))
      })
      const answer = (error?: unknown) => {
        cancel()
        if (error === undefined || error === null) resolve()
        else reject(error instanceof Error ? error : new Error(`refused: ${JSON.stringify(error)}`))
      }
      this.send(id, replica, { answer })
    })
  }

  #store({ key, text }: Replica, recipient: Recipient): void {
    const storage = this.#storage
    if (isReplicaStore(storage)) {
      try {
        settle(storage.writeReplica(key, text), recipient)
      } catch (error) {
        recipient.answer(error ?? NO_REASON)
      }
      return
    }
    const event: unknown = JSON.parse(text)
    const answer: Answer = (error) => recipient.answer(error)
    answerOf((callback) => storage.put(key, event, callback), storage.put.length > 2, answer)
  }
}

const NO_REASON = 'failed without a reason'

function settle(called: Promise<void> | void, recipient: Recipient): void {
  if (!called) {
    recipient.answer()
    return
  }
  called.then(
    () => recipient.answer(),
    (error: unknown) => recipient.answer(error ?? NO_REASON),
  )
}

/** Calls a user's `_put` listener to send a replica to a peer. The listener gets its own copy of the event. */
function call(listener: PutListener, peer: Peer, { key, text }: Replica, answer: Answer): void {
  const event: unknown = JSON.parse(text)
  answerOf((callback) => listener(peer, key, event, callback), listener.length > 3, answer)
}
