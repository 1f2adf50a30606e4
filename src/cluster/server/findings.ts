import type { Diagnosis, OnlyHere } from '../../core/fleet/findings.ts'
import { counted } from '../../core/fleet/words.ts'
import type { MembershipStatus } from './membership.ts'

/** Reports keepers of the registry that are missing, and a node that fails to join. */
export function diagnoseCluster(node: string, status: MembershipStatus): Diagnosis {
  const { name, keepers = [], state, lastError } = status
  const missing = keepers.filter((keeper) => keeper.state !== 'ready')
  if (missing.length > 0) {
    const states = missing.map((keeper) => `${keeper.url} is ${keeper.state.replace('-', ' ')}`)
    const says = `The registry lacks ${counted(missing.length, 'keeper')}: ${states.join(', ')}.`
    const advice =
      'Work stops without a majority. Start all keepers: one with a new disk has to hear from each of the others. Only if all stay catching up, restore them from a backup.'
    return { findings: [{ kind: 'keeper', urgency: 'now', says, advice }] }
  }
  if (state !== 'joining' || lastError === undefined) return {}
  const says = `has not joined the cluster '${name}', and gets no work.`
  const advice = `Check its registry. The last attempt failed: ${lastError}`
  return { findings: [{ kind: 'cluster', urgency: 'now', node, says, advice }] }
}

/** A registry that one node hosts alone goes with that node. */
export function auditCluster({ registry }: MembershipStatus): OnlyHere[] {
  return registry === 'own' ? [{ what: 'the registry of its cluster', stays: true }] : []
}
