import { MAX_ROUTE_NODES } from '../../core/fleet/report.ts'
import type { Store } from '../../store/store.ts'
import { Departures } from '../peers/departures.ts'
import { type KnownPeer, KnownPeers } from '../peers/known.ts'

// An outdated node runs a release whose permissions take a retired field for a missing one. Each node reports a route
// to the nearest one, as in path-vector routing, so the whole fleet learns of it and no cycle keeps a stale route.

/** At a start, a peer is assumed to be running if its link ended less than this long ago. */
const RECENT_NS = 3_600_000_000_000n

/** Returns the ids from a peer to the nearest outdated node; undefined if none is known. */
export function routeToOutdated(
  nodeId: string,
  known: KnownPeers,
  departures: Departures,
  isRunning: (peer: KnownPeer) => boolean,
): string[] | undefined {
  const peers = known.all.filter((peer) => !peer.forgotten && (peer.durable || isRunning(peer)))
  const running = new Set(peers.filter(isRunning).map((peer) => peer.nodeId))
  let shortest: string[] | undefined
  for (const peer of peers) {
    const rest = peer.supportsRetiredFields ? departures.get(peer.nodeId)?.routeToOutdated : []
    if (rest === undefined || rest.includes(nodeId)) continue
    // A running peer is judged by its own handshake and report, which may be newer. Any other may have moved.
    if (rest.some((id) => id !== peer.nodeId && running.has(id))) continue
    if (rest.length + 1 < (shortest?.length ?? MAX_ROUTE_NODES)) shortest = [peer.nodeId, ...rest]
  }
  return shortest
}

/** Like {@link routeToOutdated}, for a node whose links have not started. */
export async function readRouteToOutdated(store: Store): Promise<string[] | undefined> {
  const departures = new Departures(store)
  await departures.load()
  return routeToOutdated(
    store.nodeId,
    await KnownPeers.read(store),
    departures,
    ({ nodeId, since }) => store.time() - (departures.get(nodeId)?.ended ?? since) < RECENT_NS,
  )
}
