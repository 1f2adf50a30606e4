import { NODE_ID } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import type { Gossip } from './gossip.ts'
import type { SyncContext } from '../link/context.ts'
import type { Link } from '../link/link.ts'
import type { Forget } from '../protocol/messages.ts'
import type { UnlinkedPeers } from '../peers/unlinked.ts'
import { asSkerryError } from '../link/wire.ts'

/** Forgets nodes that an operator has declared gone, and spreads that to all peers. */
export class Forgetting {
  readonly #context: SyncContext
  readonly #gossip: Gossip
  readonly #unlinked: UnlinkedPeers

  constructor(context: SyncContext, gossip: Gossip, unlinked: UnlinkedPeers) {
    this.#context = context
    this.#gossip = gossip
    this.#unlinked = unlinked
  }

  /** @throws SKERRY_PEER_UNKNOWN, SKERRY_PEER_LINKED; see `Sync.forget` */
  async forget(nodeId: string): Promise<void> {
    const { store, known, admitted } = this.#context
    if (await this.#unlinked.drop(nodeId)) return
    await known.load()
    if (admitted.has(nodeId)) throw skerryError('PEER_LINKED', nodeId)
    const peer = known.get(nodeId)
    if (peer === undefined && this.#gossip.textOf(nodeId) === undefined) {
      throw skerryError('PEER_UNKNOWN', nodeId)
    }
    const now = store.time()
    const since = peer === undefined || now > peer.since ? now : peer.since + 1n
    if (await known.forget(nodeId, since)) this.#broadcast([[nodeId, since]])
  }

  /** Applies a peer's list of forgotten nodes, and forwards the new ones. */
  receive(link: Link, nodes: Forget['nodes']): void {
    const { store, known, admitted } = this.#context
    const apply = async (): Promise<void> => {
      for (const [nodeId, since] of nodes) {
        const isPresent = nodeId === store.nodeId || admitted.has(nodeId)
        if (isPresent || !NODE_ID.test(nodeId)) continue
        if (await known.forget(nodeId, since)) this.#broadcast([[nodeId, since]])
      }
    }
    apply().catch((error: unknown) => link.close(asSkerryError(error)))
  }

  #broadcast(nodes: Forget['nodes']): void {
    for (const link of this.#context.admitted.values()) link.session?.forget(nodes)
    this.#gossip.changed()
  }
}
