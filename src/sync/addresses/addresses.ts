import type { Env } from '../../core/env.ts'
import type { Store } from '../../store/store.ts'
import type { Dialer } from '../link/dialer.ts'
import type { LeaderAddresses } from '../leader/addresses.ts'
import type { UnlinkedPeers } from '../peers/unlinked.ts'
import { ReachedAddresses } from './reached.ts'

/** The addresses that a node dials, and what was found there. */
export class Addresses {
  readonly #unlinked: UnlinkedPeers
  readonly #reached: ReachedAddresses
  readonly #dialers: Dialer[] = []
  /** Those of peers that turned out to be this node's own. */
  readonly #own = new Set<Dialer>()
  /** Each node is sought once, so that two nodes can't keep each other dialing. */
  readonly #sought = new Set<string>()
  #leader: { readonly dialer: Dialer; readonly addresses: LeaderAddresses } | undefined

  constructor(store: Store, env: Env, unlinked: UnlinkedPeers) {
    this.#unlinked = unlinked
    this.#reached = new ReachedAddresses(store, env.hash)
  }

  add(dialer: Dialer): void {
    this.#dialers.push(dialer)
  }

  /** Adds the leader, whose addresses may be others by now than those in the options. */
  addLeader(dialer: Dialer, addresses: LeaderAddresses): void {
    this.#leader = { dialer, addresses }
    this.add(dialer)
  }

  start(): void {
    const { dialer: leader, addresses } = this.#leader ?? {}
    for (const dialer of this.#dialers) if (dialer !== leader) dialer.start()
    // What can't be read is no reason to stay alone: then the options count.
    const loaded = addresses?.load().catch(() => undefined)
    void loaded?.then(() => leader!.readdress(addresses!.urls))
  }

  stop(): void {
    for (const dialer of this.#dialers) dialer.stop()
  }

  /** Reads what was found there; once that has worked, does nothing. */
  async load(): Promise<void> {
    const { addresses } = this.#leader ?? {}
    await addresses?.load()
    const urls = this.#dialers.flatMap((dialer) => dialer.urls)
    await this.#reached.load([...urls, ...(addresses?.urls ?? [])])
  }

  /** Addresses to link with, without those that are followed by another protocol. */
  get linked(): readonly Dialer[] {
    const others = this.#dialers.filter((dialer) => !this.#own.has(dialer))
    // Collections ask this again and again, and most nodes have only links.
    if (!this.#unlinked.any) return others
    return others.filter(({ url }) => !this.#unlinked.sharesAt(url))
  }

  /** Addresses that no link has ever reached; of a node that has several, the first one. */
  get unreached(): string[] {
    return this.#unreached.map(({ urls }) => urls[0]!)
  }

  get #unreached(): Dialer[] {
    return this.linked.filter(({ urls }) => !urls.some((url) => this.#reached.has(url)))
  }

  /** Looks for a node that has dialed this one at the addresses never reached. Until it is found, commits count it twice. */
  async seek(nodeId: string): Promise<void> {
    if (this.#dialers.length === 0 || this.#sought.has(nodeId)) return
    await this.load()
    for (const dialer of this.#unreached) {
      this.#sought.add(nodeId)
      dialer.hurry()
    }
  }

  /** The node that was found there last, if any was. */
  nodeAt({ url }: Dialer): string | undefined {
    return this.#reached.at(url)
  }

  /** Number of other nodes at the addresses, as far as is known. */
  get nodes(): number {
    const found = this.linked.map(({ urls }) => {
      return urls.find((url) => this.#reached.has(url)) ?? urls[0]!
    })
    return this.#reached.count(found)
  }

  /** A node has introduced itself there. Resolves to the other one that was there before it, if any. */
  async note({ url }: Dialer, nodeId: string): Promise<string | undefined> {
    await this.load()
    return this.#reached.note(url, nodeId)
  }

  isOwn(dialer: Dialer): boolean {
    return this.#own.has(dialer)
  }

  /**
   * One list of peers for all nodes is what people write: this node's own address is among them. It is dialed on, for a
   * balancer may lead to others the next time.
   */
  setOwn(dialer: Dialer, isOwn: boolean): void {
    if (isOwn) this.#own.add(dialer)
    else this.#own.delete(dialer)
  }
}
