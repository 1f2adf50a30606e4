import { NS_PER_MS } from '../../core/env.ts'
import { allLinkedSinceMs, type NodeReport, NOT_LINKED_MS } from '../../core/fleet/report.ts'
import { intersect } from '../../core/path.ts'
import type { PeerWriters, UnseenPeers, WritingPeer } from '../../core/revert-report.ts'
import { KnownPeers, receivedKeys } from '../../sync/peers/known.ts'
import { isOwnEpoch } from '../../sync/protocol/epochs.ts'
import type { Links } from '../links/links.ts'

/**
 * Lists the peers that may have writes under the pattern which this node lacks. A node can't know of its own rollback
 * until a peer reveals it, so the list has each peer that does not confirm now that it is in sync.
 * @param inquired the result of an earlier {@link Links.inquire}
 */
export async function unseenPeers(
  links: Links,
  pattern: string,
  inquired?: () => string[],
): Promise<UnseenPeers & PeerWriters> {
  inquired ??= await links.inquire()
  const { fleet, context } = links.sync
  const { store, admitted } = context
  // Read the store, since another server may run the links.
  const known = await KnownPeers.read(store)
  const late = inquired()
  const reports = new Map(fleet.reports.slice(1).map((report) => [report.id, report]))
  const overlaps = (key: string) => intersect(key, pattern) !== undefined
  const unseen = { unconfirmed: [] as string[], unrecovered: [] as string[] }
  const leaderKeys: string[] = []
  const writers: WritingPeer[] = []
  for (const peer of known.all) {
    const { nodeId, keys, receiveOnlyKeys, forgotten, durable, follows } = peer
    if (follows === false && !forgotten) leaderKeys.push(...keys)
    const isLinked = admitted.has(nodeId)
    if (forgotten || !(durable || isLinked) || ![...keys, ...receiveOnlyKeys].some(overlaps))
      continue
    const isLate = !isLinked || late.includes(nodeId)
    const reached = reportsFrom(nodeId, reports)
    const behind = follows ? reached : []
    const isUnconfirmed = isLate || behind.some(awaitsChanges)
    const othersMs = isUnconfirmed ? NOT_LINKED_MS : allLinkedSinceMs(reached, store.nodeId)
    const others = BigInt(Math.floor(othersMs)) * NS_PER_MS
    const since = others > peer.since ? others : peer.since
    writers.push({
      nodeId,
      keys: receivedKeys(peer),
      linkedSince: othersMs < NOT_LINKED_MS ? since : undefined,
    })
    const isAhead = keys.some(overlaps) && behind.some(keepsLostWrites)
    const missesRestore = (key: string) =>
      !store.beganEmpty && !isOwnEpoch(store, store.acknowledged(nodeId, key)?.ownEpoch ?? '')
    if (isAhead || (isLate && keys.filter(overlaps).some(missesRestore)))
      unseen.unrecovered.push(nodeId)
    else if (isUnconfirmed) unseen.unconfirmed.push(nodeId)
  }
  return { ...unseen, leaderKeys, writers }
}

/** Lists the reports of a peer and of the nodes that are linked behind it. */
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

/** A region that sends one report for all its nodes lists disconnected ones only in `onlyHere`. */
function awaitsChanges({ peers, onlyHere = [] }: NodeReport): boolean {
  return (
    peers.some(({ linked, durable }) => !linked && durable) || onlyHere.some(({ stays }) => !stays)
  )
}
