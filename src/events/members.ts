import type { Coordinator } from './coordinator.ts'
import type { PeerLocation } from './peers/peers.ts'

export interface EventMember {
  readonly id: string
  /** Host name or IP address, optionally with a scheme; default http. */
  readonly address: string
  readonly port: number
  /** The zone's name within its region; empty if the cluster has no zones. */
  readonly zone: string
  readonly region: string
  readonly weight: number
  readonly status: 'alive' | 'suspect' | 'dead'
  /** True from a graceful shutdown until the member returns. */
  readonly stopped?: boolean
  /** Grows with each join. Of several members at one address, the one with the highest value counts as current. */
  readonly incarnation?: number
}

/**
 * Returns a function that updates a coordinator's peers from the members of a cluster. Call it with
 * all members after each membership change.
 *
 * @param self this node's member id; no peer is added until it appears among the members
 */
export function followMembers(
  coordinator: Coordinator,
  self: string,
): (members: readonly EventMember[]) => void {
  /** Each peer's last registered address and location as JSON, to detect changes. */
  const known = new Map<string, string>()
  let own: EventMember | undefined
  return (members) => {
    // Keep this node's last location after it has left the cluster, since placement still needs it.
    own = members.find(({ id }) => id === self) ?? own
    if (!own) return
    const local = own
    coordinator.setWeight(own.weight)
    const others = members.filter(({ id }) => id !== self)
    for (const id of [...known.keys()]) {
      if (others.some((member) => member.id === id)) continue
      known.delete(id)
      coordinator.dropPeer({ id })
    }
    const occupants = occupantsOf(others, local)
    for (const member of others) {
      const peer = { id: member.id, url: urlOf(member) }
      const location = locationOf(member, local)
      const serialised = JSON.stringify([peer, location])
      if (known.get(member.id) !== serialised) coordinator.addPeer(peer, location)
      known.set(member.id, serialised)
      coordinator.setAvailable(member.id, occupants.get(peer.url) === member.id)
    }
  }
}

/** Maps each address to the id of the one member that is up there. Two members at one address have one disk. */
export function occupantsOf(others: readonly EventMember[], own: EventMember): Map<string, string> {
  const up = others.filter(({ status, stopped }) => status !== 'dead' && !stopped)
  up.sort((a, b) => (a.incarnation ?? 0) - (b.incarnation ?? 0))
  return new Map([...up, own].map((member) => [urlOf(member), member.id]))
}

function locationOf(member: EventMember, own: EventMember): PeerLocation {
  const { zone, region, weight } = member
  if (region !== own.region) {
    const zoneInRegion = zone === '' ? 'no zone' : zone
    return { region: region === '' ? 'no region' : region, zoneInRegion, weight }
  }
  return zone === own.zone ? { weight } : { zone: zone === '' ? 'no zone' : zone, weight }
}

export function urlOf({ address, port }: Pick<EventMember, 'address' | 'port'>): string {
  if (address.includes('://')) return `${address}:${port}`
  const isIpv6 = address.includes(':') && !address.startsWith('[')
  return `http://${isIpv6 ? `[${address}]` : address}:${port}`
}
