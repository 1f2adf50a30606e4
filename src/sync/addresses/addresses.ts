import type { Env } from '../../core/env.ts'
import type { Store } from '../../store/store.ts'
import type { Dialer } from '../link/dialer.ts'
import type { LeaderAddresses } from '../leader/addresses.ts'
import type { UnlinkedPeers } from '../peers/unlinked.ts'
import { ReachedAddresses } from './reached.ts'

/** The addresses that a node dials, and the nodes found at them. */
export class Addresses {
  readonly #unlinked: UnlinkedPeers
  readonly #reached: ReachedAddresses
  readonly #dialers: Dialer[] = []
  /** Dialers whose address turned out to be this node's own. */
  readonly #own = new Set<Dialer>()
  /** Ids already searched for. Each is searched once, so that two nodes can't keep triggering each other's dials. */
  readonly #sought = new Set<string>()
  #leader: { readonly dialer: Dialer; readonly addresses: LeaderAddresses } | undefined

  constructor(store: Store, env: Env, unlinked: UnlinkedPeers) {
    this.#unlinked = unlinked
    this.#reached = new ReachedAddresses(store, env.hash)
  }

  add(dialer: Dialer): void {
    this.#dialers.push(dialer)
  }

  /** Adds the leader's dialer. Its stored addresses may override those in the options. */
  addLeader(dialer: Dialer, addresses: LeaderAddresses): void {
    this.#leader = { dialer, addresses }
    this.add(dialer)
  }

  start(): void {
    const { dialer: leader, addresses } = this.#leader ?? {}
    for (const dialer of this.#dialers) if (dialer !== leader) dialer.start()
    // Fall back to the configured addresses if the stored ones can't be read.
    const loaded = addresses?.load().catch(() => undefined)
    void loaded?.then(() => leader!.readdress(addresses!.urls))
  }

  stop(): void {
    for (const dialer of this.#dialers) dialer.stop()
  }

  /** Loads the stored addresses; does nothing after the first success. */
  async load(): Promise<void> {
    const { addresses } = this.#leader ?? {}
    await addresses?.load()
    const urls = this.#dialers.flatMap((dialer) => dialer.urls)
    await this.#reached.load([...urls, ...(addresses?.urls ?? [])])
  }

  /** Dialers of other nodes, except those followed by another protocol. */
  get linked(): readonly Dialer[] {
    const others = this.#dialers.filter((dialer) => !this.#own.has(dialer))
    // Fast path: tombstone collection asks often, and most nodes have only native links.
    if (!this.#unlinked.any) return others
    return others.filter(({ url }) => !this.#unlinked.sharesAt(url))
  }

  /** The first address of each dialer that has never connected. */
  get unreached(): string[] {
    return this.#unreached.map(({ urls }) => urls[0]!)
  }

  get #unreached(): Dialer[] {
    return this.linked.filter(({ urls }) => !urls.some((url) => this.#reached.has(url)))
  }

  /**
   * Redials the unreached addresses, since an inbound peer may be at one of them. Until then, commit levels count that
   * peer twice.
   */
  async seek(nodeId: string): Promise<void> {
    if (this.#dialers.length === 0 || this.#sought.has(nodeId)) return
    await this.load()
    for (const dialer of this.#unreached) {
      this.#sought.add(nodeId)
      dialer.hurry()
    }
  }

  /** The id of the node last found at the dialer's address. */
  nodeAt({ url }: Dialer): string | undefined {
    return this.#reached.at(url)
  }

  /** Number of distinct other nodes at the addresses; an unreached address counts as one. */
  get nodes(): number {
    const found = this.linked.map(({ urls }) => {
      return urls.find((url) => this.#reached.has(url)) ?? urls[0]!
    })
    return this.#reached.count(found)
  }

  /** Records the node at a dialer's address. Returns the id of the node that it replaces, if any. */
  async note({ url }: Dialer, nodeId: string): Promise<string | undefined> {
    await this.load()
    return this.#reached.note(url, nodeId)
  }

  isOwn(dialer: Dialer): boolean {
    return this.#own.has(dialer)
  }

  /**
   * Marks an address as this node's own, as when all nodes get the same peer list. It is still dialed, since a load
   * balancer may route it elsewhere next time.
   */
  setOwn(dialer: Dialer, isOwn: boolean): void {
    if (isOwn) this.#own.add(dialer)
    else this.#own.delete(dialer)
  }
}
