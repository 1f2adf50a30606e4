import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { FleetNode, FleetOverview } from '../features/status/overview.ts'
import { clockWords } from '../features/status/verdict.ts'
import { hashOf, type Route } from './route.ts'
import type { Status } from './status.ts'
import { dayAndTime } from './time.ts'

/** The nodes of the fleet, for all tabs. The lists are empty if the visitor may not read the status. */
export interface FleetView {
  /** All nodes, starting with this one. */
  readonly nodes: readonly FleetNode[]
  /** The nodes that are or were linked directly with this one. */
  readonly peers: readonly FleetNode[]
  /** The nodes in the "Disconnected" banner: any unreachable leaders, or else all lost peers of an isolated node. */
  readonly cutOffFrom: readonly FleetNode[]
  /** The lists of users of this node and its followers. */
  readonly people?: Status['people']
}

export const NO_FLEET: FleetView = { nodes: [], peers: [], cutOffFrom: [] }

export const FleetContext = createContext(NO_FLEET)

export function useFleet(): FleetView {
  return useContext(FleetContext)
}

export function fleetViewOf({ sync, leads, people }: Status, { nodes }: FleetOverview): FleetView {
  const peerIds = new Set(sync.peers.map(({ peer }) => peer))
  const peers = nodes.filter(({ id }) => peerIds.has(id))
  // Another server that shares this store runs the links.
  if (!leads) return { nodes, peers: [], cutOffFrom: [] }
  const dialed = [...sync.waiting, ...sync.links].filter((link) => link.leads)
  const leaders = new Set(dialed.map(({ peer, url }) => peer ?? url))
  const away = nodes.filter(({ state, replacedBy }) => state === 'away' && replacedBy === undefined)
  const isAlone = nodes.slice(1).every(({ state }) => state !== 'linked')
  const lost = away.filter(({ id, isLeader }) => isLeader || leaders.has(id))
  return { nodes, peers, people, cutOffFrom: lost.length === 0 && isAlone ? away : lost }
}

export function awayWords({ sinceMs }: FleetNode): string {
  return sinceMs === undefined ? 'is away' : `has been away since ${dayAndTime(sinceMs)}`
}

/** Formats a node's clock offset. The offset is measured over a link, so it is unknown without one. */
export function clockOf({ state, clockOffsetMs }: FleetNode): string {
  return clockWords(state === 'linked' ? clockOffsetMs : undefined)
}

const LOOPBACK = /^https?:\/\/(127\.[\d.]+|localhost|\[::1\])(:\d+)?$/

/** The URL of a view on another node's dashboard; undefined if this browser can't reach that node. */
export function pageOf(
  { url }: FleetNode,
  place: Partial<Route> & { tab: string },
): string | undefined {
  if (url === undefined || url === location.origin) return undefined
  if (LOOPBACK.test(url) && !LOOPBACK.test(location.origin)) return undefined
  return `${url}/_skerry/dashboard/${hashOf(place)}`
}
