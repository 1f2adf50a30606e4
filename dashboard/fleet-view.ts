import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { FleetNode, Survey } from '../src/core/fleet/survey.ts'
import { clockWords } from '../src/core/fleet/words.ts'
import { hashOf, type Place } from './place.ts'
import type { Status } from './status.ts'
import { dayAndTime } from './time.ts'

/** The fleet, for the sections that show data. It is empty without the right to see the status. */
export interface FleetView {
  /** This node first. */
  readonly nodes: readonly FleetNode[]
  /** The nodes that this one has had a link of its own with. */
  readonly peers: readonly FleetNode[]
  /** The leaders that this node can't reach; or all its peers, if it reaches none. */
  readonly cutOffFrom: readonly FleetNode[]
}

export const NO_FLEET: FleetView = { nodes: [], peers: [], cutOffFrom: [] }

export const FleetContext = createContext(NO_FLEET)

export function useFleet(): FleetView {
  return useContext(FleetContext)
}

export function fleetViewOf({ sync, leads }: Status, { nodes }: Survey): FleetView {
  const peerIds = new Set(sync.peers.map(({ peer }) => peer))
  const peers = nodes.filter(({ id }) => peerIds.has(id))
  // Another server of the same store runs the links.
  if (!leads) return { nodes, peers: [], cutOffFrom: [] }
  const dialed = [...sync.waiting, ...sync.links].filter((link) => link.leads)
  const leaders = new Set(dialed.map(({ peer, url }) => peer ?? url))
  const away = nodes.filter(({ state, replacedBy }) => state === 'away' && replacedBy === undefined)
  const isAlone = nodes.slice(1).every(({ state }) => state !== 'linked')
  const lost = away.filter(({ id, isLeader }) => isLeader || leaders.has(id))
  return { nodes, peers, cutOffFrom: lost.length === 0 && isAlone ? away : lost }
}

export function awayWords({ sinceMs }: FleetNode): string {
  return sinceMs === undefined ? 'is away' : `has been away since ${dayAndTime(sinceMs)}`
}

/** The offset of a node's clock in words. It is measured over a link, so it is not known without one. */
export function clockOf({ state, clockOffsetMs }: FleetNode): string {
  return clockWords(state === 'linked' ? clockOffsetMs : undefined)
}

const LOOPBACK = /^https?:\/\/(127\.[\d.]+|localhost|\[::1\])(:\d+)?$/

/** The address of a place on another node's dashboard; undefined if this browser has no way there. */
export function pageOf(
  { url }: FleetNode,
  place: Partial<Place> & { tab: string },
): string | undefined {
  if (url === undefined || url === location.origin) return undefined
  if (LOOPBACK.test(url) && !LOOPBACK.test(location.origin)) return undefined
  return `${url}/_skerry/dashboard/${hashOf(place)}`
}
