import { skerryError } from '../../core/errors.ts'
import type { SyncContext } from '../link/context.ts'
import type { Dialer } from '../link/dialer.ts'
import type { Link } from '../link/link.ts'
import { PING_INTERVAL_MS } from '../link/wire.ts'
import type { Hello } from '../protocol/messages.ts'

/** The ping timeout when two connections claim one node id. The new connection replaces a silent old one. */
const PROBE_MS = 2_000

/** How long the status lists a process refused for a duplicate node id. Such a process redials at least every 30 s. */
const REFUSED_FOR_MS = 120_000

const MAX_REFUSED = 10

/** One of several processes that use the same node id, for example after a data directory was copied. */
export interface CloneHolder {
  /** The process's remote or dialed address; undefined if unknown. */
  readonly address: string | undefined
  /** True if this process is the connected one, among several with the same node id. The others are refused. */
  readonly linked: boolean
}

/** A node id under which several processes run, as from a copied data directory. */
export interface CloneStatus {
  readonly peer: string
  readonly holders: readonly CloneHolder[]
}

/** The refused processes that claim one node id, by the random id of each process. */
type Refusals = Map<string, { readonly address: string | undefined; readonly atMs: number }>

/** Keeps one connection per peer. Refuses duplicate connections, and other processes with the same node id. */
export class Admission {
  readonly #context: SyncContext
  readonly #links: ReadonlyMap<Link, Dialer | undefined>
  readonly #refused = new Map<string, Refusals>()
  /** Maps a peer id to a promise. It resolves once all changes from the peer's closed connections are merged. */
  readonly #merging = new Map<string, Promise<void>>()
  readonly #waiters = new Map<string, (() => void)[]>()

  constructor(context: SyncContext, links: ReadonlyMap<Link, Dialer | undefined>) {
    this.#context = context
    this.#links = links
  }

  get clones(): CloneStatus[] {
    return [...this.#refused.keys()].flatMap((peer) => {
      const refused = [...this.#recentRefusals(peer).values()]
      if (refused.length === 0) {
        this.#refused.delete(peer)
        return []
      }
      const link = this.#context.admitted.get(peer)
      const admitted = link ? [{ address: this.#addressOf(link), linked: true }] : []
      return {
        peer,
        holders: [...admitted, ...refused.map(({ address }) => ({ address, linked: false }))],
      }
    })
  }

  /**
   * Refuses a second outgoing connection to a peer while the first is alive. This happens if a peer has two addresses.
   * @throws SKERRY_LINK_REPLACED if the peer is already connected
   */
  assertFirst(link: Link): void {
    const { nodeId, run } = link.peer!
    const old = this.#context.admitted.get(nodeId)
    if (!link.dialed || old?.dialed !== true || old.peer?.run !== run) return
    if (old.wire.silentMs < PING_INTERVAL_MS + PROBE_MS) throw skerryError('LINK_REPLACED', nodeId)
  }

  /** Accepts a peer's new connection and closes its old one. Throws if the old connection must be kept instead. */
  async admit(link: Link, hello: Hello, onAdmitted: () => void): Promise<void> {
    for (;;) {
      // Let the old link's merges finish, or the new link's repair would not see those entries.
      await this.#merging.get(hello.nodeId)
      const old = this.#context.admitted.get(hello.nodeId)
      if (old === undefined) {
        if (this.#merging.has(hello.nodeId)) continue
        break
      }
      if (old.peer?.run !== hello.run && (await old.wire.probe(PROBE_MS))) {
        this.#refuseClone(old, link)
        throw skerryError('NODE_CLONED', hello.nodeId, this.#addressOf(old))
      }
      if (this.#keepsOld(old, link, hello)) throw skerryError('LINK_REPLACED', hello.nodeId)
      old.close(skerryError('LINK_REPLACED', hello.nodeId))
    }
    if (!this.#links.has(link)) throw skerryError('LINK_CLOSED', 'it ended while it was let in')
    this.#context.admitted.set(hello.nodeId, link)
    this.#refused.get(hello.nodeId)?.delete(hello.run)
    onAdmitted()
  }

  /** Makes a peer's next connection wait until the changes from its previous connection, `link`, are merged. */
  awaitMerges(nodeId: string, link: Link): void {
    const before = this.#merging.get(nodeId)
    const settled = Promise.all([before, link.session?.settled()]).then(() => {
      if (this.#merging.get(nodeId) === settled) this.#merging.delete(nodeId)
    })
    this.#merging.set(nodeId, settled)
  }

  /** Calls back when the peer's connection has ended; at once if the peer is not connected. */
  whenUnlinked(nodeId: string, callback: () => void): void {
    if (!this.#context.admitted.has(nodeId)) return callback()
    this.#waiters.set(nodeId, [...(this.#waiters.get(nodeId) ?? []), callback])
  }

  unlinked(nodeId: string): void {
    const waiters = this.#waiters.get(nodeId) ?? []
    this.#waiters.delete(nodeId)
    for (const callback of waiters) callback()
  }

  /** True to keep `old` if two nodes have dialed each other. The connection opened by the lower node id stays. */
  #keepsOld(old: Link, link: Link, hello: Hello): boolean {
    if (old.peer?.run !== hello.run || old.dialed === link.dialed) return false
    const mineIsLower = this.#context.store.nodeId < hello.nodeId
    return old.dialed === mineIsLower
  }

  /** Records that a process was refused because its node id is already connected. Logs the first refusal only. */
  #refuseClone(old: Link, link: Link): void {
    const { nodeId: peer, run } = link.peer!
    const refusals = this.#recentRefusals(peer)
    const isFirst = refusals.size === 0
    if (refusals.size < MAX_REFUSED || refusals.has(run)) {
      refusals.set(run, { address: this.#addressOf(link), atMs: this.#context.env.monotonicMs() })
    }
    this.#refused.set(peer, refusals)
    const addresses = [old, link].flatMap((each) => this.#addressOf(each) ?? [])
    if (isFirst) this.#context.emit({ type: 'cloned', peer, addresses })
  }

  #recentRefusals(peer: string): Refusals {
    const refusals = this.#refused.get(peer) ?? (new Map() as Refusals)
    for (const [run, { atMs }] of refusals) {
      if (this.#context.env.monotonicMs() - atMs >= REFUSED_FOR_MS) refusals.delete(run)
    }
    return refusals
  }

  #addressOf(link: Link): string | undefined {
    return this.#links.get(link)?.url ?? link.remoteAddress
  }
}
