import { byUrgency, type Diagnosis, type Finding } from '../../../core/fleet/findings.ts'
import { MAX_REPORTED_FINDINGS, type NodeReport } from '../../../core/fleet/report.ts'
import { counted } from '../../../core/fleet/format.ts'
import type { FleetStatus } from '../overview.ts'
import { groupsOf, verdictOf } from '../verdict.ts'

const inUtc = (ms: number): string =>
  `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`

/**
 * Summarises a node and all nodes behind it, so that its leader shows one row for the region. The row is healthy and in
 * sync only if the region's own status is.
 * @param own the node's report, without its leaders among the peers
 * @param unreported what the region's status has beside the reports: addresses that do not answer, and Go peers
 */
export function diagnoseRegion(
  own: NodeReport,
  others: readonly NodeReport[],
  unreported: Pick<FleetStatus, 'sync' | 'pivot'> = { sync: { waiting: [] } },
): Diagnosis {
  const { id, findings = [], onlyHere = [] } = own
  // The leader judges the region's own disk by its report.
  const fleet = [{ ...own, disk: undefined, findings: [], onlyHere: [] }, ...others]
  const verdict = verdictOf({ ...unreported, id, fleet }, inUtc)
  const advice = `The status of ${id} has more.`
  const found = verdict.items.map(({ from, command, action: _, ...item }): Finding => {
    // Omit the commands of other nodes: the leader would advise running them at the region.
    return { ...item, command: from === undefined ? command : undefined }
  })
  if (found.length === 0 && !verdict.isWell)
    found.push({ kind: 'not-known', urgency: 'later', says: `${verdict.headline}.`, advice })
  const all = [...findings, ...found].sort(byUrgency)
  if (all.length > MAX_REPORTED_FINDINGS) {
    const rest = all.splice(MAX_REPORTED_FINDINGS - 1)
    const says = `has ${counted(rest.length, 'more finding')}.`
    all.push({ kind: 'other', urgency: rest[0]!.urgency, node: id, says, advice })
  }
  const { length } = verdict.overview.nodes
  const isInStep = groupsOf(verdict.overview.nodes).step.length === length
  const behind = isInStep ? [] : [{ what: 'what the nodes behind it have yet to hand on' }]
  return { findings: all, onlyHere: [...behind, ...onlyHere] }
}
