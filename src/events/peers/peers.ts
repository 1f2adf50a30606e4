import { skerryError } from '../../core/errors.ts'
import { avalanche } from '../../cluster/ring/hash.ts'

/**
 * A node that can store replicas. Its properties other than `id` are for the transport. Peers with the same `url`, or
 * the same `hostname`, `port` and `path`, are one machine: only the one that was added last gets replicas.
 */
export interface Peer {
  /** A non-empty string that identifies the node permanently. */
  readonly id: string
  readonly [property: string]: unknown
}

/** The zone or region of a peer, as seen from this node. */
export interface PeerLocation {
  /** The peer's zone, if the peer is in this node's region but in another zone. If set, `region` is ignored. */
  readonly zone?: string | undefined
  /** The peer's region, if that differs from this node's. */
  readonly region?: string | undefined
  /** The peer's zone, for a peer in another region. Only anti-entropy repair uses this field. */
  readonly zoneInRegion?: string | undefined
  /** The peer's relative share of the replicas; default 1. */
  readonly weight?: number | undefined
}

export interface PlacedPeer {
  readonly id: string
  readonly peer: Peer
  /** The peer's zone; undefined unless the peer is in another zone of this node's region. */
  readonly zone: string | undefined
  /** The peer's region; undefined if it is this node's region. */
  readonly region: string | undefined
  /** The peer's zone within a remote region; undefined if unknown, or if the peer is in this node's region. */
  readonly zoneInRegion: string | undefined
  readonly weight: number
  /** False while the node is known to be down. Its writes are then kept for hinted handoff. */
  readonly available: boolean
  /** The peer's address, if its properties include one. */
  readonly address?: string | undefined
  /** Hash of the id, cached for rendezvous hashing. */
  readonly seed: number
}

export class PeerBook {
  /** False until this node has learned the full list of peers. */
  isComplete = true
  /** Returns false while members may have joined without this node hearing of it. */
  isCurrent = (): boolean => true
  /** The peers as they were added and marked. */
  readonly #peers = new Map<string, PlacedPeer>()
  /** The ids of the peers at each address, from the least to the most recently added. */
  readonly #byAddress = new Map<string, readonly string[]>()
  /** The ids of the nodes that are being decommissioned. The local node may be among them. */
  readonly #leaving = new Set<string>()
  #list: readonly PlacedPeer[] | undefined
  #up: readonly PlacedPeer[] | undefined
  #staying: readonly PlacedPeer[] | undefined

  get size(): number {
    return this.#peers.size
  }

  /** All peers in insertion order. The array is replaced on each change, so it can serve as a cache key. */
  get list(): readonly PlacedPeer[] {
    return (this.#list ??= [...this.#peers.values()].map((peer) => this.#effective(peer)))
  }

  get up(): readonly PlacedPeer[] {
    return (this.#up ??= this.list.filter(({ available }) => available))
  }

  /** The peers that accept replicas. The array is replaced together with {@link list}. */
  get staying(): readonly PlacedPeer[] {
    return (this.#staying ??= this.list.filter(({ id }) => !this.#leaving.has(id)))
  }

  isLeaving(id: string): boolean {
    return this.#leaving.has(id)
  }

  /** Marks a peer, or the local node, as one that accepts no replicas and whose replicas don't count. */
  setLeaving(id: string, isLeaving: boolean): void {
    if (this.#leaving.has(id) === isLeaving) return
    if (isLeaving) this.#leaving.add(id)
    else this.#leaving.delete(id)
    this.#changed()
  }

  get(id: string): PlacedPeer | undefined {
    const peer = this.#peers.get(id)
    return peer && this.#effective(peer)
  }

  /**
   * Adds a peer or updates its address and location, and marks the peer available.
   * @throws SKERRY_EVENTS_PEER_INVALID
   */
  add(peer: Peer, location: PeerLocation = {}): void {
    const { zone, region, zoneInRegion, weight = 1 } = location
    assertId(peer)
    assertName('zone', zone)
    assertName('region', region)
    assertName('zoneInRegion', zoneInRegion)
    assertWeight(weight)
    const { id } = peer
    const address = addressOf(peer)
    this.#vacate(id)
    if (address !== undefined)
      this.#byAddress.set(address, [...(this.#byAddress.get(address) ?? []), id])
    this.#set({
      ...{ id, peer, weight, zone, available: true, seed: hashOf(id), address },
      region: zone === undefined ? region : undefined,
      zoneInRegion: zone === undefined && region !== undefined ? zoneInRegion : undefined,
    })
  }

  /** Removes a peer, and returns it if it was known. */
  drop(id: string): PlacedPeer | undefined {
    const dropped = this.#peers.get(id)
    this.#vacate(id)
    this.#peers.delete(id)
    this.#leaving.delete(id)
    this.#changed()
    return dropped
  }

  /** Marks a peer as up or down. Returns true if its state changed. */
  setAvailable(id: string, available: boolean): boolean {
    const known = this.#peers.get(id)
    if (!known || known.available === available) return false
    this.#set({ ...known, available })
    return true
  }

  #set(peer: PlacedPeer): void {
    this.#peers.set(peer.id, peer)
    this.#changed()
  }

  #changed(): void {
    this.#list = this.#up = this.#staying = undefined
  }

  /** Returns a peer as unavailable if one that was added later is up at its address. */
  #effective(peer: PlacedPeer): PlacedPeer {
    const ids = peer.address === undefined ? undefined : this.#byAddress.get(peer.address)
    if (ids === undefined || !peer.available) return peer
    const occupant = ids.findLast((id) => this.#peers.get(id)!.available)
    return occupant === peer.id ? peer : { ...peer, available: false }
  }

  #vacate(id: string): void {
    const address = this.#peers.get(id)?.address
    if (address === undefined) return
    const others = this.#byAddress.get(address)!.filter((other) => other !== id)
    if (others.length > 0) this.#byAddress.set(address, others)
    else this.#byAddress.delete(address)
  }
}

function addressOf({ url, hostname, port, path = '/' }: Peer): string | undefined {
  if (typeof url === 'string') return url.replace(/\/$/, '')
  if (typeof hostname !== 'string' || typeof port !== 'number') return undefined
  return JSON.stringify([hostname.toLowerCase(), port, path])
}

function assertId(peer: Peer): void {
  const id: unknown = (peer as Peer | undefined)?.id
  if (typeof id !== 'string' || id === '') {
    throw skerryError('EVENTS_PEER_INVALID', 'it needs an id, a string that is not empty')
  }
}

export function assertWeight(weight: number): void {
  if (!(Number.isFinite(weight) && weight >= 0)) {
    throw skerryError('EVENTS_PEER_INVALID', `weight ${weight} is no number from 0 on`)
  }
}

function assertName(what: string, name: unknown): void {
  if (name !== undefined && (typeof name !== 'string' || name === '')) {
    throw skerryError('EVENTS_PEER_INVALID', `its ${what} is not a string with characters in it`)
  }
}

/** Computes a 32-bit hash: FNV-1a, then the finaliser of MurmurHash3. FNV-1a alone spreads similar strings badly. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < text.length; index++) {
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  }
  return avalanche(hash)
}
