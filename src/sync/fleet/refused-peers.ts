import type { SyncContext } from '../link/context.ts'
import type { Hello } from '../protocol/messages.ts'

/** Limit on the remembered peers. Beyond it, the one that was refused longest ago is dropped. */
export const MAX_REFUSED_PEERS = 1000

/** How long a peer without a disk stays listed, since it may return under another id. It redials every 30 s. */
export const IN_MEMORY_LISTED_MS = 120_000

/** A peer whose links are refused because its release is too old. */
export interface OutdatedPeer {
  readonly peer: string
  /** The peer's remote or dialed address; undefined if unknown. */
  readonly address: string | undefined
}

interface Refusal extends OutdatedPeer {
  readonly run: string
  readonly listedUntilMs: number
  readonly isDismissed: boolean
}

/** Remembers, until this node restarts, the peers that were refused for their release. They need not be known peers. */
export class RefusedPeers {
  readonly #context: SyncContext
  /** By node id, in the order of their latest attempts. */
  readonly #refusals = new Map<string, Refusal>()

  constructor(context: SyncContext) {
    this.#context = context
  }

  get listed(): OutdatedPeer[] {
    const nowMs = this.#context.env.monotonicMs()
    return [...this.#refusals.values()]
      .filter(({ isDismissed, listedUntilMs }) => !isDismissed && nowMs < listedUntilMs)
      .map(({ peer, address }) => ({ peer, address }))
      .sort((a, b) => (a.peer < b.peer ? -1 : 1))
  }

  /** Records a refusal, and logs the first one of each process. */
  record({ nodeId: peer, run, durable }: Hello, address: string | undefined): void {
    const before = this.#refusals.get(peer)
    const isRepeated = before?.run === run
    this.#refusals.delete(peer)
    this.#refusals.set(peer, {
      peer,
      address,
      run,
      listedUntilMs: durable ? Infinity : this.#context.env.monotonicMs() + IN_MEMORY_LISTED_MS,
      isDismissed: isRepeated && before.isDismissed,
    })
    if (this.#refusals.size > MAX_REFUSED_PEERS)
      this.#refusals.delete(this.#refusals.keys().next().value!)
    if (isRepeated) return
    this.#context.emit({ type: 'outdated', peer, address })
    this.#context.changed()
  }

  /** Called when the peer has linked, and so was upgraded. */
  remove(nodeId: string): void {
    this.#refusals.delete(nodeId)
  }

  /** Stops listing a peer until another process dials under its id. Returns false if the peer was not refused. */
  dismiss(nodeId: string): boolean {
    const refusal = this.#refusals.get(nodeId)
    if (refusal === undefined) return false
    this.#refusals.set(nodeId, { ...refusal, isDismissed: true })
    this.#context.changed()
    return true
  }
}
