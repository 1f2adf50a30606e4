import { untilDone } from '../../../core/once.ts'
import { pack, readTimestamp, readText, readTuple, unpack } from '../../../core/codec.ts'
import { NS_PER_MS } from '../../../core/env.ts'
import { RECORD } from '../../../store/records.ts'
import type { CollectionRule } from '../../../store/replication.ts'
import type { Store } from '../../../store/store.ts'
import type { UnlinkedPeers } from '../../../sync/peers/unlinked.ts'
import { httpUrl } from '../../../core/address.ts'
import { ANONYMOUS, peerName } from './address.ts'
import type { PivotKey } from './keys.ts'
import { serial } from '../../../core/serial.ts'

/** The maximum number of peers tracked individually. All further peers share one anonymous record. */
export const MAX_PIVOT_PEERS = 1000

/** A peer's last contact time is saved at most once in this interval. */
const CONTACT_NS = 3_600_000n * NS_PER_MS

export interface PivotPeer {
  /** The peer's name, `pivot:host:port`, with which its changes are tagged. */
  readonly name: string
  /** The paths and globs replicated with the peer. Empty once the peer no longer delays tombstone purging. */
  readonly keys: readonly string[]
  /** Time of the last contact with the peer, in Unix nanoseconds. Updated at most once an hour. */
  readonly since: bigint
  /** The keys for which a follower of this node has answered a poll. It counts in the commit levels of these. */
  readonly answered?: readonly string[]
}

/**
 * Keeps a durable list of the peers that replicate over HTTP (the pivot protocol). These peers never acknowledge
 * deletes, so tombstones are kept for them until the tombstone TTL expires. A peer no longer counts once it has been
 * silent for longer than that TTL.
 */
export class PivotPeers implements UnlinkedPeers {
  readonly #store: Store
  readonly #peers = new Map<string, PivotPeer>()
  readonly #inTurn = serial()

  constructor(store: Store) {
    this.#store = store
  }

  readonly load = untilDone(() => this.#load())

  get sharing(): readonly PivotPeer[] {
    return [...this.#peers.values()].filter(({ keys }) => keys.length > 0)
  }

  /** True if WebSocket replication can carry this path or glob. That requires it to be in the node's main store. */
  isLinked({ store }: Pick<PivotKey, 'store'>): boolean {
    return store === this.#store
  }

  /**
   * True if this node has ever had a peer on the pivot HTTP protocol. Former peers count, since they may still hold
   * entries deleted here.
   */
  get any(): boolean {
    return this.#peers.size > 0
  }

  has(name: string): boolean {
    return (this.#peers.get(name)?.keys.length ?? 0) > 0
  }

  sharesAt(address: string): boolean {
    return this.has(peerName(httpUrl(address) ?? address))
  }

  async expect(name: string, keys: readonly PivotKey[]): Promise<void> {
    await this.#record(name, keys, () => false)
  }

  /**
   * Records that a peer is active, so that tombstones are kept for it. Call it before exchanging data with the peer.
   */
  async recordContact(name: string, keys: readonly PivotKey[]): Promise<void> {
    const now = this.#store.time()
    await this.#record(name, keys, ({ since }) => now - since > CONTACT_NS)
  }

  /** Records the keys that a known follower says it has. */
  async recordAnswered(name: string, keys: readonly PivotKey[]): Promise<void> {
    const answered = keys.filter((key) => this.isLinked(key)).map(({ path }) => path)
    await this.#inTurn(async () => {
      const known = this.#peers.get(name)
      if (known && answered.join() !== known.answered?.join())
        await this.#put({ ...known, answered })
    })
  }

  /**
   * Records that a peer has pulled the path or glob `key` without naming itself, so that tombstones are kept for it.
   * Does nothing if a known peer replicates `key`, since tombstones are then kept anyway.
   */
  async read(key: PivotKey): Promise<void> {
    await this.load()
    const named = this.sharing.some(
      ({ name, keys }) => name !== ANONYMOUS && keys.includes(key.path),
    )
    if (!named) await this.recordContact(ANONYMOUS, [key])
  }

  /**
   * Stops keeping tombstones for a peer. Returns false if this node was not keeping any for it. The peer stays in the
   * peer list, since it may still hold entries that were deleted here.
   */
  async drop(name: string): Promise<boolean> {
    await this.load()
    return this.#inTurn(async () => {
      const known = this.#peers.get(name)
      if (known === undefined || known.keys.length === 0) return false
      await this.#put({ ...known, keys: [], answered: [] })
      return true
    })
  }

  /**
   * Lists the peers for which tombstones must still be kept.
   * @param expired the cutoff timestamp for tombstone expiry; peers not heard from since this cutoff are left out
   */
  waitFor(expired: bigint): CollectionRule['waitFor'] {
    return this.sharing
      .filter(({ since }) => since + CONTACT_NS > expired)
      .map(({ name, keys }) => ({ peer: name, epoch: '', keys }))
  }

  async #record(
    name: string,
    shared: readonly PivotKey[],
    isStale: (peer: PivotPeer) => boolean,
  ): Promise<void> {
    const keys = shared.filter(({ store }) => store === this.#store).map(({ path }) => path)
    if (keys.length === 0) return
    await this.load()
    const needsSave = (peer: PivotPeer | undefined): boolean =>
      peer === undefined || isStale(peer) || keys.some((key) => !peer.keys.includes(key))
    if (!needsSave(this.#peers.get(name))) return
    await this.#inTurn(async () => {
      const known = this.#peers.get(name)
      if (!needsSave(known)) return
      const isTooMany = known === undefined && this.sharing.length >= MAX_PIVOT_PEERS
      const as = isTooMany ? ANONYMOUS : name
      const all = [...new Set([...(this.#peers.get(as)?.keys ?? []), ...keys])]
      await this.#put({ ...this.#peers.get(as), name: as, keys: all, since: this.#store.time() })
    })
  }

  async #put(peer: PivotPeer): Promise<void> {
    const { name, keys, since, answered = [] } = peer
    const evicted = this.#evictable(name)
    const gone = evicted === undefined ? [] : [{ name: RECORD.pivotPeer + evicted }]
    await this.#store.saveNotes([
      ...gone,
      { name: RECORD.pivotPeer + name, value: pack([keys, since, answered]) },
    ])
    if (evicted !== undefined) this.#peers.delete(evicted)
    this.#peers.set(name, peer)
  }

  /** Picks a former peer to evict from a full peer table, to make room for `name`; otherwise returns undefined. */
  #evictable(name: string): string | undefined {
    if (this.#peers.has(name) || this.#peers.size < MAX_PIVOT_PEERS) return undefined
    return [...this.#peers.values()].find(({ keys }) => keys.length === 0)?.name
  }

  async #load(): Promise<void> {
    for (const { name, value } of await this.#store.notes(RECORD.pivotPeer)) {
      const [keys, since, answered = []] = readTuple(unpack(value), 'pivot peer')
      const peer = name.slice(RECORD.pivotPeer.length)
      this.#peers.set(peer, {
        name: peer,
        keys: readTuple(keys, 'keys').map((key) => readText(key, 'key')),
        answered: readTuple(answered, 'keys').map((key) => readText(key, 'key')),
        since: readTimestamp(since, 'since'),
      })
    }
  }
}
