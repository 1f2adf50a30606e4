import { type Entry, timestampOf } from '../../../../core/entry.ts'
import { skerryError } from '../../../../core/errors.ts'
import { EVERYTHING, matches } from '../../../../core/path.ts'
import { TimeSlice } from '../../../../core/time-slice.ts'
import type { PathVersion } from '../../../../state/reads/history-reader.ts'
import type { SequencedEntry } from '../../../../store/store.ts'
import type { ReplicationPosition } from '../../../../sync/peers/lag.ts'
import type { PeerStatus } from '../../../../sync/status.ts'
import { assertMay, type Principal } from '../../../../server/access/access.ts'
import { msOf, sideOf, storedSideOf } from './preview.ts'
import { Matcher } from './matcher.ts'
import { isOnPage, searchIn } from './query.ts'
import type { PagesSource } from './source.ts'

// Nodes differ mostly while they can't reach each other. So these pages ask no peer: they list this node's changes
// after the last one that the peer has acknowledged.

/** The maximum number of changes that one request scans. */
const MAX_CHANGES = 100_000
const CHANGES_AT_ONCE = 256

/** Limit on the lagging peers for which the dashboard looks up an entry's outdated version. */
const MAX_COMPARED_PEERS = 20

/** Lists a page of the changes not yet acknowledged by a peer, oldest first. The query's `node` names the peer. */
export async function differencesPage(
  source: PagesSource,
  query: URLSearchParams,
  principal: Principal,
) {
  assertMay(principal, 'monitor', EVERYTHING)
  const { inspector, store } = source
  const search = searchIn(query)
  const matcher = new Matcher(search)
  const peer = source.status().sync.peers.find((one) => one.peer === query.get('node'))
  if (peer === undefined) throw skerryError('REQUEST_INVALID', "'node' names no peer of this node")
  const positions = source.positions().filter((one) => one.peer === peer.peer)
  const slice = new TimeSlice(source.env)
  const differences = []
  const { seq } = store
  let after = Math.min(seq, ...positions.map(({ position }) => position))
  let total = 0
  for (let read = 0; after < seq && read < MAX_CHANGES; read += CHANGES_AT_ONCE) {
    const { changes, upTo } = await store.changesAfter(after, CHANGES_AT_ONCE)
    for (const change of changes) {
      if (slice.isOver) await slice.next()
      const { path } = change.entry
      if (!lacks(positions, change) || !matcher.covers(path) || !principal.may('read', path))
        continue
      const here = inspector.shown(change.entry)
      if (!here || !matcher.accepts(path, here.data ?? '{}') || !isOnPage(search, total++)) continue
      const there = versionAtEndOfLink(await versionsOf(source, path, principal), peer)
      differences.push({
        path,
        here: await storedSideOf(inspector, change.entry, here, principal),
        there: there && sideOf(inspector, there, principal),
      })
    }
    after = upTo
  }
  return { differences, total, more: after < seq, keys: positions.map(({ key }) => key) }
}

/** Lists for each peer whether it has the newest version of `path`. */
export async function copiesPage(
  source: PagesSource,
  query: URLSearchParams,
  principal: Principal,
) {
  const { state, inspector, store } = source
  const path = query.get('path') ?? ''
  assertMay(principal, 'monitor', EVERYTHING)
  assertMay(principal, 'read', path)
  const isHidden = (await state.peek(path)) === undefined && inspector.isFiltered(path)
  const change = isHidden ? undefined : await store.placed(path)
  if (change === undefined) return { copies: [] }
  const positions = source.positions().filter(({ key }) => matches(key, path))
  const versions = await versionsOf(source, path, principal)
  const peers = source
    .status()
    .sync.peers.filter((one) => !one.forgotten && (one.durable || one.linked))
  let compared = 0
  const copies = peers.map((peer) => {
    const node = peer.peer
    const shared = positions.filter((one) => one.peer === node)
    if (shared.length === 0 && change.from !== node) return { node, state: 'unshared' }
    if (!lacks(shared, change)) return { node, state: 'has' }
    const there = compared++ < MAX_COMPARED_PEERS ? versionAtEndOfLink(versions, peer) : undefined
    return { node, state: 'lacks', there: there && sideOf(inspector, there, principal) }
  })
  return { copies }
}

function lacks(
  positions: readonly ReplicationPosition[],
  { seq, from, entry }: SequencedEntry,
): boolean {
  const shared = positions.filter(({ key, peer }) => peer !== from && matches(key, entry.path))
  return shared.length > 0 && shared.every(({ position }) => position < seq)
}

async function versionsOf(
  { state }: PagesSource,
  path: string,
  principal: Principal,
): Promise<readonly PathVersion[]> {
  return (await state.history(path, {}, principal)).versions
}

/** Finds the version that an entry had when a peer disconnected. Returns undefined if the history no longer has it. */
function versionAtEndOfLink(
  versions: readonly PathVersion[],
  { linked, endedMs }: PeerStatus,
): Entry | undefined {
  if (linked || endedMs === undefined) return undefined
  const replaced = versions.filter(({ keptAt }) => keptAt !== undefined && msOf(keptAt) >= endedMs)
  const entry = replaced.findLast(({ kind }) => kind === 'superseded')?.entry
  return entry && msOf(timestampOf(entry)) <= endedMs ? entry : undefined
}
