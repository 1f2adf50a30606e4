/** The consistency level of a put: how many replicas must be stored before it is acknowledged. */
export type CommitLevel = 'ONE' | 'QUORUM' | 'ALL' | 'LOCAL_QUORUM' | 'EACH_QUORUM'

export const COMMIT_LEVELS: readonly CommitLevel[] = [
  'ONE',
  'QUORUM',
  'ALL',
  'LOCAL_QUORUM',
  'EACH_QUORUM',
]

export function isCommitLevel(value: unknown): value is CommitLevel {
  return (COMMIT_LEVELS as readonly unknown[]).includes(value)
}

export function quorum(count: number): number {
  return Math.floor(count / 2) + 1
}

export interface ReplicaNode {
  readonly id: string
  /** The node's region; undefined for the coordinator's own. */
  readonly region: string | undefined
}

/**
 * A condition for acknowledging a put: at least `needed` nodes must have stored the event. `covers` selects the nodes
 * that count.
 */
export interface Requirement {
  readonly needed: number
  covers(node: ReplicaNode): boolean
}

/** The nodes chosen for an event's replicas, starting with the local one. */
export type IntendedNodes = readonly [local: ReplicaNode, ...peers: ReplicaNode[]]

/**
 * Returns the conditions for acknowledging a put at a commit level.
 * - ONE: the local node
 * - QUORUM: a majority of the replicas
 * - ALL: all replicas
 * - LOCAL_QUORUM: a majority of the replicas in this node's region
 * - EACH_QUORUM: a majority of the replicas in each region
 *
 * A replica that has no node, because the cluster is too small, counts like one on a node that is down. It counts in
 * each region in which it may belong.
 * @param replicationFactor the number of replicas, including the local one
 * @param otherRegionReplicas how many of them are meant for other regions
 */
export function requirements(
  level: CommitLevel,
  intended: IntendedNodes,
  replicationFactor: number,
  otherRegionReplicas = 0,
): readonly Requirement[] {
  const unplaced = Math.max(0, replicationFactor - intended.length)
  switch (level) {
    case 'ONE':
      return [{ needed: 1, covers: (node) => node.id === intended[0].id }]
    case 'QUORUM':
      return [{ needed: quorum(replicationFactor), covers: everywhere }]
    case 'ALL':
      return [{ needed: replicationFactor, covers: everywhere }]
    case 'LOCAL_QUORUM': {
      const { region } = intended[0]
      const abroad = intended.filter((node) => node.region !== region).length
      const unplacedAbroad = Math.max(0, otherRegionReplicas - abroad)
      return [inRegion(region, intended, Math.max(0, unplaced - unplacedAbroad))]
    }
    case 'EACH_QUORUM':
      return [...new Set(intended.map(({ region }) => region))].map((region) =>
        inRegion(region, intended, unplaced),
      )
  }
}

function everywhere(): boolean {
  return true
}

function inRegion(
  region: string | undefined,
  intended: IntendedNodes,
  unplaced: number,
): Requirement {
  const covers = (node: ReplicaNode) => node.region === region
  return { needed: quorum(intended.filter(covers).length + unplaced), covers }
}

/** The result of a put; `pending` while it can still either succeed or fail. */
export type Verdict = 'pending' | 'acknowledged' | 'failed'

interface Counter {
  readonly requirement: Requirement
  acked: number
  /** The number of nodes that may still acknowledge the event. */
  open: number
}

function counterOf(requirement: Requirement): Counter {
  return { requirement, acked: 0, open: 0 }
}

/**
 * Decides whether an event write has reached its consistency level. The write succeeds once enough distinct nodes have
 * acknowledged it, and fails once that is impossible. Replies may arrive in any order.
 *
 * Modelled on Cassandra's AbstractWriteResponseHandler. Unlike there, a substitute for a failed node counts too.
 */
export class CommitTracker {
  readonly #counters: readonly Counter[]

  /**
   * Starts counting the acknowledgements of one event write.
   * @param candidates the distinct nodes that may store a replica, including fallbacks for failed nodes
   */
  constructor(requirements: readonly Requirement[], candidates: readonly ReplicaNode[]) {
    this.#counters = requirements.map(counterOf)
    for (const node of candidates) this.joined(node)
  }

  joined(node: ReplicaNode): void {
    for (const counter of this.#counters) {
      if (counter.requirement.covers(node)) counter.open++
    }
  }

  /** Counts a node's acknowledgement. Call either this or {@link lost}, once per node. */
  acked(node: ReplicaNode): void {
    for (const counter of this.#counters) {
      if (!counter.requirement.covers(node)) continue
      counter.acked++
      counter.open--
    }
  }

  /** Counts a node's failure. Call either this or {@link acked}, once per node. */
  lost(node: ReplicaNode): void {
    for (const counter of this.#counters) {
      if (counter.requirement.covers(node)) counter.open--
    }
  }

  get verdict(): Verdict {
    let acknowledged = true
    for (const { requirement, acked, open } of this.#counters) {
      if (acked + open < requirement.needed) return 'failed'
      if (acked < requirement.needed) acknowledged = false
    }
    return acknowledged ? 'acknowledged' : 'pending'
  }
}
