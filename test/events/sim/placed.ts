import { quorum, type CommitLevel } from '../../../src/events/placement/commit.ts'
import { PeerBook, type PeerLocation } from '../../../src/events/peers/peers.ts'
import { place, type ReplicationStrategy } from '../../../src/events/placement/placement.ts'
import { locationFrom, type Location } from './node.ts'

export interface PlacedNode {
  readonly id: string
  readonly place: Location
}

export interface PlacementRule {
  readonly replicationFactor: number
  readonly replicationStrategy: ReplicationStrategy
  readonly nodes: readonly PlacedNode[]
}

/**
 * True if an event has enough replicas, spread over zones and regions as the replication strategy
 * requires.
 */
export function isPlaced(
  key: string,
  holders: readonly PlacedNode[],
  rule: PlacementRule,
): boolean {
  const { replicationFactor, nodes } = rule
  if (holders.length < Math.min(replicationFactor, nodes.length)) return false
  return holders.some((origin) => isPlacedFrom(origin, { key, holders, rule }))
}

function isPlacedFrom(
  origin: PlacedNode,
  event: {
    readonly key: string
    readonly holders: readonly PlacedNode[]
    readonly rule: PlacementRule
  },
): boolean {
  const { key, holders, rule } = event
  const { replicationFactor, replicationStrategy, nodes } = rule
  const book = new PeerBook()
  for (const { id, place: there } of nodes) {
    if (id !== origin.id) book.add({ id }, locationFrom(origin.place, there))
  }
  const { replicas } = place(key, book.list, replicationFactor - 1, replicationStrategy)
  const held = holders.flatMap(({ id }) => book.get(id) ?? [])
  const kinds = [
    ['zone', replicationStrategy.otherZoneReplicas],
    ['region', replicationStrategy.otherRegionReplicas],
  ] as const
  return kinds.every(([kind, most]) => {
    const wanted = replicas.flatMap((peer) => peer[kind] ?? [])
    const found = held.flatMap((peer) => peer[kind] ?? [])
    const isEnough = found.length >= Math.min(most, wanted.length)
    return isEnough && new Set(found).size >= Math.min(most, new Set(wanted).size)
  })
}

export interface PromisedPut {
  readonly key: string
  readonly level: CommitLevel
  readonly region: string
  /** The peers of the node that takes the write, each with its zone and region relative to that node. */
  readonly peers: ReadonlyMap<string, PeerLocation>
  readonly replicationFactor: number
  readonly replicationStrategy: ReplicationStrategy
}

/**
 * Computes how many replicas an event write at LOCAL_QUORUM or EACH_QUORUM guarantees in each region. Returns an empty
 * map for other consistency levels.
 */
export function promisedCopies(put: PromisedPut): ReadonlyMap<string, number> {
  const { key, level, peers, replicationFactor, replicationStrategy } = put
  if (level !== 'LOCAL_QUORUM' && level !== 'EACH_QUORUM') return new Map()
  const book = new PeerBook()
  for (const [id, location] of peers) book.add({ id }, location)
  const { replicas } = place(key, book.list, replicationFactor - 1, replicationStrategy)
  const placed = new Map([[put.region, 1]])
  for (const { region = put.region } of replicas) placed.set(region, (placed.get(region) ?? 0) + 1)
  const promised = [...placed].map(([region, copies]) => [region, quorum(copies)] as const)
  return new Map(promised.filter(([region]) => level === 'EACH_QUORUM' || region === put.region))
}
