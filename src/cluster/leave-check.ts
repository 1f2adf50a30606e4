import { skerryError } from '../core/errors.ts'
import type { Cluster } from './cluster.ts'
import { keepsEvents } from './member.ts'

/**
 * Refuses to remove a running member that keeps events, since reads would then miss those that only it has.
 * @param hasEventLog true if the cluster is known to keep events. Otherwise only Skerry's own nodes count, since other
 *   programs need not say that they keep none.
 * @throws SKERRY_EVENTS_LEAVE_REFUSED
 */
export async function assertMayLeave(
  cluster: Cluster,
  id: string,
  hasEventLog: boolean,
): Promise<void> {
  const member = cluster.status().members.find((one) => one.id === id)
  if (member === undefined || !keepsEvents(member)) return
  const { outcome, node } = await cluster.pingNode(id)
  if (outcome !== 'missed' && (hasEventLog || node === id))
    throw skerryError('EVENTS_LEAVE_REFUSED', id)
}
