import { hasOneDigest, type WalkedRow } from '../reading/walk.ts'
import { Comparison, type ComparisonHost } from './comparison.ts'

/** The effect on a cluster's events of losing one node's disk. */
export interface ReplicaAudit {
  /** The number of events that no other node was seen to have. */
  readonly onlyHere: number
  /** The number of further events that would lack more than the one replica of this node. */
  readonly atRisk: number
  /** The number of this node's events for which another node has a different event under the same key. */
  readonly conflicts: number
  /** Ids of the nodes that did not answer. They count as having no events. */
  readonly unreachable: readonly string[]
}

/** Counts the events that depend on this node's replica, and copies nothing. */
export async function auditReplicas(host: ComparisonHost): Promise<ReplicaAudit> {
  const { options, nodes, peers } = host
  const audit = { onlyHere: 0, atRisk: 0, conflicts: 0, unreachable: [] as string[] }
  const riskOf = (holders: readonly string[]) => {
    if (!holders.includes(nodes.localId)) return undefined
    const others = holders.filter((id) => id !== nodes.localId && !peers.isLeaving(id))
    if (others.length === 0) return 'onlyHere'
    return others.length < options.replicationFactor - 1 ? 'atRisk' : undefined
  }
  const riskOfRow = async ({ key, holders }: WalkedRow) => {
    const ids = holders.map(({ id }) => id)
    const mayDiffer = ids.includes(nodes.localId) && !hasOneDigest(holders)
    return mayDiffer && !(await nodes.replicasAgree(key, ids, 'audit')) ? 'conflicts' : riskOf(ids)
  }
  await new Comparison(host, {
    isSettled: (holders) => riskOf(holders) === undefined,
    async inspect(rows) {
      let isSettled = true
      for (const row of rows) {
        const risk = await riskOfRow(row)
        if (risk !== undefined) audit[risk]++
        isSettled &&= risk === undefined
      }
      return isSettled ? { events: rows.length, unconfirmed: 0 } : undefined
    },
    unreachable(id, error) {
      if (id === nodes.localId) throw error
      audit.unreachable.push(id)
    },
  }).run()
  return audit
}
