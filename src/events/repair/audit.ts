import type { ResolvedOptions } from '../options.ts'
import type { PeerBook } from '../peers/peers.ts'
import type { Nodes } from '../reading/nodes.ts'
import { walk } from '../reading/walk.ts'

/** What the events of a cluster would lose with one node's disk. */
export interface ReplicaAudit {
  /** The number of events that no other node was seen to have. */
  readonly onlyHere: number
  /** The number of further events that would lack more than the one replica of this node. */
  readonly atRisk: number
  /** Ids of the nodes that did not answer. They count as having no events. */
  readonly unreachable: readonly string[]
}

export interface AuditHost {
  readonly options: ResolvedOptions
  readonly nodes: Nodes
  readonly peers: PeerBook
}

/** Counts the events that depend on this node's replica, and copies nothing. */
export async function auditReplicas({ options, nodes, peers }: AuditHost): Promise<ReplicaAudit> {
  const { sources, down } = nodes.all()
  const silent = new Set(down)
  const counts = { onlyHere: 0, atRisk: 0 }
  const unreachable = (id: string, error: unknown) => {
    if (id === nodes.localId) throw error
    silent.add(id)
  }
  const range = { from: '', limit: options.pageRows, digests: true }
  for await (const batch of walk(sources, { ...range, unreachable })) {
    for (const { holders } of batch) {
      if (!holders.some(({ id }) => id === nodes.localId)) continue
      const others = holders.filter(({ id }) => id !== nodes.localId && !peers.isLeaving(id))
      if (others.length === 0) counts.onlyHere++
      else if (others.length < options.replicationFactor - 1) counts.atRisk++
    }
  }
  return { ...counts, unreachable: [...silent] }
}
