import { skerryError } from '../../core/errors.ts'
import { FairSemaphore } from '../../core/fair-semaphore.ts'
import { PREFIX_END } from '../log/digests.ts'
import type { ResolvedOptions } from '../options.ts'
import { isOlder } from '../peers/member-list.ts'
import type { PeerBook, PlacedPeer } from '../peers/peers.ts'
import type { ProgressCall, ProgressReply } from '../peers/progress-call.ts'
import {
  COMPARED_AT_ONCE,
  isSameEvent,
  type ReplicaPage,
  type ReplicaRange,
  type ReplicaStore,
} from '../peers/storage.ts'
import type { PeerTransport, Replica } from '../peers/transport.ts'
import { walk, type WalkSource } from './walk.ts'

export interface ReachableNodes {
  readonly sources: readonly WalkSource[]
  readonly down: readonly string[]
}

export interface NodesParts {
  readonly options: ResolvedOptions
  readonly store: ReplicaStore
  readonly transport: PeerTransport
  readonly peers: PeerBook
  /** Called with each page that a peer has sent. */
  readonly heard: (id: string, page: ReplicaPage) => void
}

/** Reads one event's JSON text from the node `id`; undefined if that node lacks the event. */
export type ReadReplica = (id: string) => Promise<string | undefined>

/** The size of a long event, in bytes. Its reader waits for a share of {@link READING}. */
const LONG_EVENT = 64 * 1024

/** The memory for long events that are being read, in bytes: for all readers, and for each. */
const READING = { total: 64 * 1024 * 1024, each: 32 * 1024 * 1024 }

/** The memory of a read as a multiple of the event's size: its bytes, and a string of up to twice that size. */
const COPIES = 3

/** Uniform read and write access to the replicas on this node and its peers, with a timeout for peers. */
export class Nodes {
  readonly #options: ResolvedOptions
  readonly #store: ReplicaStore
  readonly #transport: PeerTransport
  readonly #peers: PeerBook
  readonly #heard: NodesParts['heard']
  readonly #memory = new FairSemaphore(READING)

  constructor({ options, store, transport, peers, heard }: NodesParts) {
    this.#heard = heard
    this.#options = options
    this.#store = store
    this.#transport = transport
    this.#peers = peers
  }

  get localId(): string {
    return this.#options.id
  }

  /**
   * Checks that this node knows all of its peers, or knew them when a read began.
   * @throws SKERRY_EVENTS_INCOMPLETE
   */
  assertKnown(isKnown = this.#peers.isComplete): void {
    if (isKnown) return
    throw skerryError('EVENTS_INCOMPLETE', 'members that this node has yet to learn of')
  }

  /**
   * Returns a function that lists the members which a page names, but which this node does not know at this moment.
   * A read that begins now does not ask them, so it must count them as unreachable.
   */
  unknownMembers(): (page: ReplicaPage) => string[] {
    const own = this.#store.memberList
    const known = new Set([this.localId, ...this.#peers.list.map(({ id }) => id)])
    // A coordinator without a cluster has the peers that its program chose, perhaps under other names.
    return ({ members }) =>
      own && members && !isOlder(members, own) ? members.ids.filter((id) => !known.has(id)) : []
  }

  get followsCluster(): boolean {
    return this.#store.memberList !== undefined
  }

  all(): ReachableNodes {
    const local: WalkSource = {
      id: this.localId,
      range: (range) => this.#store.rangeReplicas(range),
      store: this.#store,
      digestOf: (rows) => this.#store.digestOf?.(rows),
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

  /** Yields the keys that the reachable nodes still have in a range, even if other nodes have dropped them. */
  async *remainingKeys(from: string, below: string): AsyncGenerator<readonly string[], void> {
    const sources = this.all().sources.map((source): WalkSource => ({
      id: source.id,
      range: async (range) => ({ ...(await source.range(range)), log: undefined }),
    }))
    const range = { from, below, limit: this.#options.pageRows, digests: true }
    for await (const rows of walk(sources, { ...range, unreachable: () => undefined })) {
      yield rows.map(({ key }) => key)
    }
  }

  /** Fetches a page without events from each of these nodes; undefined for one that fails. */
  async emptyPages(ids: readonly string[]): Promise<(ReplicaPage | undefined)[]> {
    const sources = this.all().sources.filter(({ id }) => ids.includes(id))
    const pages = await Promise.allSettled(
      sources.map(async (source) => source.range({ from: PREFIX_END, limit: 1, digests: true })),
    )
    return pages.map((page) => (page.status === 'fulfilled' ? page.value : undefined))
  }

  async progress({ id, peer, available }: PlacedPeer, call: ProgressCall): Promise<ProgressReply> {
    const reply = available ? this.#transport.progress?.(peer, call) : undefined
    if (!reply) throw skerryError('EVENTS_INCOMPLETE', id)
    return this.#withTimeout(reply)
  }

  async put(id: string, replica: Replica): Promise<void> {
    if (id === this.localId) await this.#store.writeReplica(replica.key, replica.text)
    else await this.#withTimeout(this.#transport.put(this.#peer(id).peer, replica))
  }

  /** Runs a task that reads one event. For a long event, reserves memory for `reader` until the task ends. */
  async reading<T>(
    key: string,
    reader: string,
    task: (read: ReadReplica) => Promise<T>,
  ): Promise<T> {
    let reserved: Promise<() => void> | undefined
    let first: string | undefined
    const readLong = async (id: string, bytes: number) => {
      await (reserved ??= this.#memory.take(reader, COPIES * bytes))
      await this.#options.env.nextSlice?.(false)
      const text = await this.#get(id, key)
      // Keep one copy of equal replicas.
      return text === (first ??= text) ? first : text
    }
    const read: ReadReplica = async (id) => {
      const bytes = id === this.localId ? (this.#store.sizeOf?.(key) ?? 0) : 0
      if (reserved || bytes > LONG_EVENT) return readLong(id, bytes)
      const found = await (id === this.localId ? this.#get(id, key) : this.#peek(id, key))
      return typeof found === 'number' ? readLong(id, found) : found
    }
    try {
      return await task(read)
    } finally {
      void reserved?.then((release) => release())
    }
  }

  /** True if the readable replicas of an event on these nodes are equal as JSON. Their digests may still differ. */
  replicasAgree(key: string, ids: readonly string[], reader: string): Promise<boolean> {
    return this.reading(key, reader, async (read) => {
      const asked = await Promise.allSettled(ids.map((id) => read(id)))
      return this.agree(
        asked.flatMap((one) => (one.status === 'fulfilled' ? (one.value ?? []) : [])),
      )
    })
  }

  /** Tells if replicas are equal as JSON. Long ones are compared one pair at a time. */
  async agree([first = '', ...others]: readonly string[]): Promise<boolean> {
    for (const other of others.filter((text) => text !== first)) {
      if (first.length + other.length >= COMPARED_AT_ONCE)
        await this.#options.env.nextSlice?.(false)
      if (!isSameEvent(first, other)) return false
    }
    return true
  }

  async #get(id: string, key: string): Promise<string | undefined> {
    if (id === this.localId) return this.#store.readReplica(key)
    return this.#withTimeout(this.#transport.get(this.#peer(id).peer, key))
  }

  #peek(id: string, key: string): Promise<string | number | undefined> {
    const peeking = this.#transport.peek?.(this.#peer(id).peer, key, LONG_EVENT)
    return peeking ? this.#withTimeout(peeking) : this.#get(id, key)
  }

  #sourceOf(placed: PlacedPeer): WalkSource {
    const range = async (range: ReplicaRange) => {
      const page = await this.#withTimeout(this.#transport.range(placed.peer, range))
      this.#heard(placed.id, page)
      return page
    }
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
