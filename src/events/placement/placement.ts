import { avalanche } from '../../cluster/ring/hash.ts'
import { hashOf, type PlacedPeer } from '../peers/peers.ts'

export interface ReplicationStrategy {
  readonly otherZoneReplicas: number
  readonly otherRegionReplicas: number
}

/** The peers chosen to store the remote replicas of one event. */
export interface Placement {
  /** The peers chosen to store the event's replicas. */
  readonly replicas: readonly PlacedPeer[]
  /** All other peers, in the order in which they replace a peer that fails. */
  readonly spares: readonly PlacedPeer[]
}

/**
 * Chooses the peers that store replicas of the event `key`. The choice is deterministic, so readers know where to look
 * first.
 *
 * The order of preference is: other zones, other regions, the local zone, any peer. Within each group, peers are ranked
 * by weighted rendezvous hashing. Each zone is used once before any is used twice, as in Cassandra's
 * NetworkTopologyStrategy.
 * @param count the number of peers to choose; fewer are returned if there are too few peers
 */
export function place(
  key: string,
  peers: readonly PlacedPeer[],
  count: number,
  strategy: ReplicationStrategy,
): Placement {
  // If every peer gets a copy, there is nothing to choose.
  if (count >= peers.length) return { replicas: peers, spares: [] }
  const ranked = rank(key, peers)
  const chosen = new Set<PlacedPeer>()
  const take = (group: readonly PlacedPeer[], wanted: number) => {
    for (const peer of spread(group, Math.min(wanted, count - chosen.size))) chosen.add(peer)
  }
  if (strategy.otherZoneReplicas > 0) take(ranked.filter(inOtherZone), strategy.otherZoneReplicas)
  if (strategy.otherRegionReplicas > 0) {
    take(ranked.filter(inOtherRegion), strategy.otherRegionReplicas)
  }
  if (chosen.size < count) take(ranked.filter(inOwnZone), count)
  if (chosen.size < count) {
    take(
      ranked.filter((peer) => !chosen.has(peer)),
      count,
    )
  }
  return { replicas: [...chosen], spares: ranked.filter((peer) => !chosen.has(peer)) }
}

type Ranked = Pick<PlacedPeer, 'id' | 'seed' | 'weight'>

/** Sorts peers by preference for `key`. Changing a peer's weight moves keys only to or from that peer. */
export function rank<T extends Ranked>(key: string, peers: readonly T[]): T[] {
  const ranked = [...peers]
  if (ranked.length < 2) return ranked
  const keyHash = hashOf(key)
  const scores = new Map<T, number>()
  for (const peer of ranked) scores.set(peer, score(keyHash, peer))
  const scoreOf = (peer: T) => scores.get(peer) as number
  return ranked.sort((a, b) => scoreOf(b) - scoreOf(a) || (a.id < b.id ? -1 : 1))
}

/** Weighted rendezvous hashing: -weight / ln(u), with u uniform in (0, 1) for this key and peer. */
function score(keyHash: number, { seed, weight }: Ranked): number {
  return -weight / Math.log((avalanche(keyHash ^ seed) + 0.5) / 0x1_0000_0000)
}

/** Picks `count` of the ranked peers, using each zone or region once before any is used again. */
export function spread(ranked: readonly PlacedPeer[], count: number): readonly PlacedPeer[] {
  if (count >= ranked.length) return ranked
  const domains = new Map<string, PlacedPeer[]>()
  for (const peer of ranked) {
    const domain = domainOf(peer)
    const members = domains.get(domain)
    if (members) members.push(peer)
    else domains.set(domain, [peer])
  }
  const chosen: PlacedPeer[] = []
  for (let round = 0; chosen.length < count; round++) {
    for (const members of domains.values()) {
      const peer = members[round]
      if (peer && chosen.length < count) chosen.push(peer)
    }
  }
  return chosen
}

function domainOf({ zone, region }: Pick<PlacedPeer, 'zone' | 'region'>): string {
  if (zone !== undefined) return `zone ${zone}`
  return region === undefined ? '' : `region ${region}`
}

function inOwnZone(peer: PlacedPeer): boolean {
  return peer.zone === undefined && peer.region === undefined
}

function inOtherZone(peer: PlacedPeer): boolean {
  return peer.zone !== undefined
}

function inOtherRegion(peer: PlacedPeer): boolean {
  return peer.region !== undefined
}

type Kind = 'own zone' | 'other zone' | 'other region'

/**
 * Maps a failed replica node's location (such as this zone, or another region) to the locations to try for a
 * substitute.
 */
const SUBSTITUTE_ORDER: Readonly<Record<Kind, readonly Kind[]>> = {
  'own zone': ['own zone', 'other zone', 'other region'],
  'other zone': ['other zone', 'other region', 'own zone'],
  'other region': ['other region', 'other zone', 'own zone'],
}

function kindOf(peer: Pick<PlacedPeer, 'zone' | 'region'>): Kind {
  if (peer.zone !== undefined) return 'other zone'
  return peer.region === undefined ? 'own zone' : 'other region'
}

/**
 * Picks a substitute for a failed replica node. Prefers an untried peer in the same zone or region.
 */
export function substituteFor(
  failed: Pick<PlacedPeer, 'zone' | 'region'>,
  untried: readonly PlacedPeer[],
): PlacedPeer | undefined {
  const neighbour = untried.find((peer) => domainOf(peer) === domainOf(failed))
  if (neighbour !== undefined) return neighbour
  for (const kind of SUBSTITUTE_ORDER[kindOf(failed)]) {
    const peer = untried.find((one) => kindOf(one) === kind)
    if (peer !== undefined) return peer
  }
  return undefined
}
