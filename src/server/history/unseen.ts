import type { NodeReport } from '../../core/fleet/report.ts'
import { intersect } from '../../core/path.ts'
import type { UnseenPeers } from '../../core/revert-report.ts'
import { KnownPeers } from '../../sync/peers/known.ts'
import { isOwnEpoch } from '../../sync/protocol/epochs.ts'
import type { Links } from '../links/links.ts'

/**
 * Lists the peers that may have writes under the pattern which this node lacks. A node can't know of its own rollback
 * until a peer tells it, so each peer counts that does not confirm now that it is in step.
 */
export async function unseenPeers(links: Links, pattern: string): Promise<UnseenPeers> {
  const inquired = await links.inquire()
  const { fleet, context } = links.sync
  const { store, admitted } = context
  // Read the store, since another server may run the links.
  const known = new KnownPeers(store, [])
  await known.load()
  const late = inquired()
  const reports = new Map(fleet.reports.slice(1).map((report) => [report.id, report]))
  const overlaps = (key: string) => intersect(key, pattern) !== undefined
  const unseen = { unconfirmed: [] as string[], unrecovered: [] as string[] }
  for (const { nodeId, keys, receiveOnlyKeys, forgotten, durable, follows } of known.all) {
    const isLinked = admitted.has(nodeId)
    if (forgotten || !(durable || isLinked) || ![...keys, ...receiveOnlyKeys].some(overlaps))
      continue
    const isLate = !isLinked || late.includes(nodeId)
    const behind = follows ? reportsFrom(nodeId, reports) : []
    const isAhead = keys.some(overlaps) && behind.some(keepsLostWrites)
    const missesRestore = (key: string) =>
      store.beganEmpty === false &&
      !isOwnEpoch(store, store.acknowledged(nodeId, key)?.ownEpoch ?? '')
    if (isAhead || (isLate && keys.filter(overlaps).some(missesRestore)))
      unseen.unrecovered.push(nodeId)
    else if (isLate || behind.some(awaitsChanges)) unseen.unconfirmed.push(nodeId)
  }
  return unseen
}

/** Lists the globs whose writes this node sends to a leader. */
export async function leaderKeysOf(links: Links): Promise<string[]> {
  const known = new KnownPeers(links.sync.context.store, [])
  await known.load()
  return known.all.flatMap(({ keys, follows, forgotten }) =>
    follows === false && !forgotten ? keys : [],
  )
}

/** Lists the reports of a follower and of the nodes that are linked behind it. */
function reportsFrom(nodeId: string, reports: ReadonlyMap<string, NodeReport>): NodeReport[] {
  const ids = new Set([nodeId])
  for (const each of ids)
    for (const { id, linked, leads } of reports.get(each)?.peers ?? [])
      if (linked && !leads) ids.add(id)
  return [...ids].flatMap((id) => reports.get(id) ?? [])
}

function keepsLostWrites({ findings = [] }: NodeReport): boolean {
  return findings.some(({ kind }) => kind === 'leader-lacks')
}

/** A region that sends one report for all its nodes tells of absent ones only in `onlyHere`. */
function awaitsChanges({ peers, onlyHere = [] }: NodeReport): boolean {
  return (
    peers.some(({ linked, durable }) => !linked && durable) || onlyHere.some(({ stays }) => !stays)
  )
}
