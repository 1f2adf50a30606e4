import { pack } from '../../core/codec.ts'
import type { Env } from '../../core/env.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import type { Leadership } from '../leader/leadership.ts'
import type { SyncContext } from '../link/context.ts'
import type { Dialer } from '../link/dialer.ts'
import type { Field } from '../protocol/fields.ts'
import { DurableMap, readDecodedMetadata } from '../protocol/records.ts'

/** Encodes the id of the node that answered at an address. A stored record without an id reads as ''. */
const FOUND_NODE: Field<string> = {
  write: (nodeId) => nodeId,
  read: (value) => (typeof value === 'string' ? value : ''),
}

/** Reads the id of the node that last answered at an address, from a store whose links need not run. */
export function readNodeAt(store: Store, env: Env, url: string): Promise<string | undefined> {
  return readDecodedMetadata(store, RECORD.reached + env.hash(url), FOUND_NODE)
}

/** The addresses that a node dials, and the nodes found at them. */
export class Addresses {
  readonly #context: SyncContext
  readonly #leadership: Leadership
  /** Maps the hash of each address to the id of the node last found there. Hashing makes the keys safe to store. */
  readonly #nodesByAddress: DurableMap<string>
  readonly #dialers: Dialer[] = []
  /**
   * Ids of the peers whose connection has already made this node redial its unanswered addresses. Each peer causes one
   * redial only, or two nodes could make each other redial forever.
   */
  readonly #redialedFor = new Set<string>()
  #hasSynced = false

  constructor(context: SyncContext, leadership: Leadership) {
    this.#context = context
    this.#leadership = leadership
    this.#nodesByAddress = new DurableMap(context.store, RECORD.reached, FOUND_NODE)
    context.metadata.onLoad(() => this.#load())
  }

  add(dialer: Dialer): void {
    this.#dialers.push(dialer)
    if (dialer.leads) this.#leadership.follow(dialer)
  }

  start(): void {
    const { dialer: leader, addresses } = this.#leadership.leader ?? {}
    for (const dialer of this.#dialers) if (dialer !== leader) dialer.start()
    // Fall back to the configured addresses if the stored ones can't be read.
    const loaded = addresses?.load().catch(() => undefined)
    void loaded?.then(() => leader!.readdress(addresses!.urls))
  }

  stop(): void {
    for (const dialer of this.#dialers) dialer.stop()
  }

  /** Loads which node last answered at each configured address. */
  async #load(): Promise<void> {
    const { addresses } = this.#leadership.leader ?? {}
    await addresses?.load()
    const urls = [...this.#dialers.flatMap((dialer) => dialer.urls), ...(addresses?.urls ?? [])]
    const configured = new Set(urls.map((url) => this.#context.env.hash(url)))
    await this.#nodesByAddress.load((hash) => configured.has(hash))
  }

  /** The dialers of the configured nodes, except those that reach this node itself or a pivot HTTP server. */
  get linked(): readonly Dialer[] {
    const others = this.#dialers.filter((dialer) => !dialer.isOwn)
    // Fast path: tombstone collection asks often, and most nodes have only native links.
    if (!this.#context.unlinked.any) return others
    return others.filter(({ url }) => !this.#context.unlinked.sharesAt(url))
  }

  /** Lists one address for each configured peer or leader that this node has never linked with. */
  get unreached(): string[] {
    const { known, store } = this.#context
    // A node that has greeted is not known until its handshake has ended.
    const isKnown = (id: string | undefined) =>
      id === undefined || id === store.nodeId || known.get(id) !== undefined
    return this.linked.flatMap(({ urls }) => {
      const url = this.#firstReached(urls)
      return url !== undefined && isKnown(this.nodeAt(url)) ? [] : urls[0]!
    })
  }

  /** Lists, in the form of {@link unreached}, the addresses at which a node was found. */
  of(nodeId: string): string[] {
    const found = this.linked.filter(({ urls }) => urls.some((url) => this.nodeAt(url) === nodeId))
    return found.map(({ urls }) => urls[0]!)
  }

  get #unreached(): Dialer[] {
    return this.linked.filter(({ urls }) => this.#firstReached(urls) === undefined)
  }

  #firstReached(urls: readonly string[]): string | undefined {
    return urls.find((url) => this.#nodesByAddress.has(this.#context.env.hash(url)))
  }

  /**
   * Redials the configured addresses that have never answered, since one of them may belong to the newly connected peer
   * `nodeId`. A quorum counts such an address as a node of its own, and so would count that peer twice.
   */
  seek(nodeId: string): void {
    if (this.#redialedFor.has(nodeId)) return
    for (const dialer of this.#unreached) {
      this.#redialedFor.add(nodeId)
      dialer.hurry()
    }
  }

  nodeAt(url: string): string | undefined {
    return this.#nodesByAddress.get(this.#context.env.hash(url)) || undefined
  }

  /** The number of distinct other nodes at the configured addresses. An address never reached counts as one. */
  get nodes(): number {
    const urls = this.linked.map(({ urls }) => this.#firstReached(urls) ?? urls[0]!)
    const nodes = urls.map((url) => this.nodeAt(url) ?? url)
    return new Set(nodes.filter((node) => node !== this.#context.store.nodeId)).size
  }

  /** Records which node was reached at a URL. If another node was recorded for that URL, returns that node's id. */
  async note({ url }: Dialer, nodeId: string): Promise<string | undefined> {
    const before = this.nodeAt(url)
    if (before === nodeId) return undefined
    await this.#nodesByAddress.save(this.#context.env.hash(url), nodeId)
    return before
  }

  /** True after the first sync, or without configured peers. If there is a leader, that sync must be with it. */
  async hasSynced(): Promise<boolean> {
    const { store, admitted } = this.#context
    if (this.#hasSynced || this.linked.length === 0) return true
    if ((await store.notes(RECORD.synced)).length === 0) {
      const follows = this.linked.some(({ leads }) => leads)
      const links = [...admitted.values()].filter(({ leads, open }) => open && (leads || !follows))
      if (!links.some(({ session }) => session!.unrepaired.length === 0)) return false
      await store.saveNotes([{ name: RECORD.synced, value: pack(true) }])
    }
    this.#hasSynced = true
    return true
  }
}
