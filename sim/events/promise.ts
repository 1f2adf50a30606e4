import { quorum, type CommitLevel } from '../../src/features/events/placement/commit.ts'
import { PeerBook, type PeerLocation } from '../../src/features/events/peers/peers.ts'
import { place, type ReplicationStrategy } from '../../src/features/events/placement/placement.ts'

export interface PromisedPut {
  readonly key: string
  readonly level: CommitLevel
  readonly region: string
  /** The coordinator's peers, with their relative locations. */
  readonly peers: ReadonlyMap<string, PeerLocation>
  readonly replicationFactor: number
  readonly replicationStrategy: ReplicationStrategy
}

/**
 * Computes how many replicas a put at LOCAL_QUORUM or EACH_QUORUM guarantees in each region. Empty
 * for other levels.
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
