import { skerryError } from '../../core/errors.ts'
import type { SyncContext } from '../link/context.ts'
import type { Dialer } from '../link/dialer.ts'
import type { Link } from '../link/link.ts'
import { PING_INTERVAL_MS } from '../link/wire.ts'
import type { Hello } from '../protocol/messages.ts'
import { type Claim, Clones, type CloneStatus } from './clones.ts'

/** Time for an existing link to answer a ping, before a new link with the same peer id replaces it. */
const PROBE_MS = 2_000

/** Keeps one link for each peer, and refuses duplicates and clones. */
export class Admission {
  readonly #context: SyncContext
  readonly #admitted: Map<string, Link>
  readonly #links: ReadonlyMap<Link, Dialer | undefined>
  readonly #clones: Clones
  /** Running merges of ended links, by peer id. */
  readonly #merging = new Map<string, Promise<void>>()
  /** Callbacks that wait for the end of a peer's link, by peer id. */
  readonly #waiters = new Map<string, (() => void)[]>()

  /** @param links all links that have not ended, each with its dialer */
  constructor(
    context: SyncContext & { readonly admitted: Map<string, Link> },
    links: ReadonlyMap<Link, Dialer | undefined>,
  ) {
    this.#context = context
    this.#admitted = context.admitted
    this.#links = links
    this.#clones = new Clones(context.env)
  }

  get clones(): CloneStatus[] {
    return this.#clones.status([...this.#admitted.values()].map((link) => this.#claimOf(link)))
  }

  /**
   * Refuses a second dialed link to a peer with two addresses, while the first is alive.
   * @throws SKERRY_LINK_REPLACED if the peer has another link already
   */
  assertFirst(link: Link): void {
    const { nodeId, run } = link.peer!
    const old = this.#admitted.get(nodeId)
    if (!link.dialed || old?.dialed !== true || old.peer?.run !== run) return
    if (old.wire.silentMs < PING_INTERVAL_MS + PROBE_MS) throw skerryError('LINK_REPLACED', nodeId)
  }

  /** Admits a link and closes the peer's previous one, or throws if the previous link has precedence. */
  async admit(link: Link, hello: Hello, onAdmitted: () => void): Promise<void> {
    for (;;) {
      // Wait for the old link's merges before the new one compares or resumes: changes from a peer are never streamed
      // back to it.
      await this.#merging.get(hello.nodeId)
      const old = this.#admitted.get(hello.nodeId)
      if (old === undefined) {
        if (this.#merging.has(hello.nodeId)) continue
        break
      }
      if (old.peer?.run !== hello.run && (await old.wire.probe(PROBE_MS))) {
        this.#refuseClone(old, link)
        throw skerryError('NODE_CLONED', hello.nodeId, this.#claimOf(old).address)
      }
      if (this.#keepsOld(old, link, hello)) throw skerryError('LINK_REPLACED', hello.nodeId)
      old.close(skerryError('LINK_REPLACED', hello.nodeId))
    }
    if (!this.#links.has(link)) throw skerryError('LINK_CLOSED', 'it ended while it was let in')
    this.#admitted.set(hello.nodeId, link)
    this.#clones.admit(this.#claimOf(link))
    onAdmitted()
  }

  /** Makes the peer's next link wait for the merges of an ended one. */
  awaitMerges(nodeId: string, link: Link): void {
    const before = this.#merging.get(nodeId)
    const settled = Promise.all([before, link.session?.settled()]).then(() => {
      if (this.#merging.get(nodeId) === settled) this.#merging.delete(nodeId)
    })
    this.#merging.set(nodeId, settled)
  }

  /** Calls back once the peer has no admitted link, possibly at once. */
  whenUnlinked(nodeId: string, callback: () => void): void {
    if (!this.#admitted.has(nodeId)) return callback()
    this.#waiters.set(nodeId, [...(this.#waiters.get(nodeId) ?? []), callback])
  }

  /** Runs the callbacks that wait for the end of a peer's link. */
  unlinked(nodeId: string): void {
    const waiters = this.#waiters.get(nodeId) ?? []
    this.#waiters.delete(nodeId)
    for (const callback of waiters) callback()
  }

  /** Breaks the tie when two nodes dial each other: both keep the link opened by the lower id. */
  #keepsOld(old: Link, link: Link, hello: Hello): boolean {
    if (old.peer?.run !== hello.run || old.dialed === link.dialed) return false
    const mineIsLower = this.#context.store.nodeId < hello.nodeId
    return old.dialed === mineIsLower
  }

  /** Records a refused clone. It keeps dialing, so it is reported only once. */
  #refuseClone(old: Link, link: Link): void {
    const claims = [old, link].map((each) => this.#claimOf(each))
    if (!this.#clones.refuse(claims[1]!)) return
    const addresses = claims.flatMap(({ address }) => address ?? [])
    this.#context.emit({ type: 'cloned', peer: claims[0]!.peer, addresses })
  }

  /** The peer's id, run and address. The link must have received its hello. */
  #claimOf(link: Link): Claim {
    const { nodeId: peer, run } = link.peer!
    return { peer, run, address: this.#links.get(link)?.url ?? link.remoteAddress }
  }
}
