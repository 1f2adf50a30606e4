import { assertWeight, hashOf, type PeerBook, type PlacedPeer } from '../peers/peers.ts'
import { rank, type ReplicationStrategy } from './placement.ts'
import type { CopyRule } from './census.ts'

interface CopyOptions {
  readonly id: string
  readonly replicationFactor: number
  readonly replicationStrategy: ReplicationStrategy
}

/** A node with its location. An empty region or zone is that of this node; a remote zone may also be unknown. */
interface Site {
  readonly id: string
  readonly seed: number
  readonly weight: number
  readonly region: string
  readonly zone: string
}

/** A number of replicas (`copies`), and the number of distinct zones or regions that they span (`places`). */
interface Share {
  readonly copies: number
  readonly places: number
}

/** The replicas that the strategy requires, relative to the node that took the put. */
interface RequiredReplicas {
  readonly otherZones: Share
  readonly otherRegions: Share
  readonly ownZone: number
}

interface MissingReplicas {
  /** The number of copies needed to satisfy both the replication factor and the zone and region rules. */
  readonly missing: number
  /** Missing copies that belong in another zone or region. */
  readonly elsewhere: number
  /** The number of replicas missing from the zone of the put. These alone trigger no repair. */
  readonly nearby: number
}

const MAX_SETS = 10_000

/**
 * Checks an event's replicas against the replication strategy, and picks the node for the next replica. A placement
 * is valid if it is valid with any replica as the origin, so all nodes reach the same result.
 */
export class ReplicaPlaces {
  readonly #options: CopyOptions
  readonly #peers: PeerBook
  #weight = 1
  #list: readonly PlacedPeer[] | undefined
  #sites: ReadonlyMap<string, Site> = new Map()
  readonly #required = new Map<string, RequiredReplicas>()
  /** Caches the missing-replica count per set of nodes, since a repair sees the same few sets repeatedly. */
  readonly #missing = new Map<string, number>()

  constructor(options: CopyOptions, peers: PeerBook) {
    this.#options = options
    this.#peers = peers
  }

  set weight(weight: number) {
    assertWeight(weight)
    this.#weight = weight
    this.#list = undefined
  }

  /** Ids of all nodes, this one first. */
  get ids(): readonly string[] {
    return [...this.#known().keys()]
  }

  /** The number of copies that an event needs to satisfy the replication factor and the zone and region rules. */
  missing(holders: readonly string[]): number {
    const { replicationFactor, replicationStrategy } = this.#options
    const { otherZoneReplicas, otherRegionReplicas } = replicationStrategy
    if (otherZoneReplicas + otherRegionReplicas === 0) {
      return Math.max(0, replicationFactor - holders.length)
    }
    this.#known() // forgets the answers if the peers have changed
    const set = JSON.stringify(holders)
    let missing = this.#missing.get(set)
    if (missing === undefined) {
      missing = this.#missingReplicas(holders, holders).missing
      if (this.#missing.size >= MAX_SETS) this.#missing.clear()
      this.#missing.set(set, missing)
    }
    return missing
  }

  /** Returns the placement rule for repairing an event that is on the nodes `holders`. */
  ruleFor(key: string, holders: readonly string[]): CopyRule {
    const origins = [...holders]
    return {
      missing: (held) => this.missing(held),
      next: (held, candidates) => this.#next(key, { origins, held, candidates }),
    }
  }

  #next(
    key: string,
    event: {
      readonly origins: readonly string[]
      readonly held: readonly string[]
      readonly candidates: readonly string[]
    },
  ): string | undefined {
    const { origins, held, candidates } = event
    const sites = this.#known()
    const known = candidates.flatMap((id) => sites.get(id) ?? [])
    let best: { readonly id: string; readonly left: MissingReplicas } | undefined
    for (const { id } of rank(key, known)) {
      const left = this.#missingReplicas([...held, id], origins)
      if (!best || compare(left, best.left) < 0) best = { id, left }
    }
    if (!best) return undefined
    const isTooFew = held.length < this.#options.replicationFactor
    const helps = best.left.missing < this.#missingReplicas(held, origins).missing
    return isTooFew || helps ? best.id : undefined
  }

  /** Counts the missing replicas. Any node of `origins` may have taken the put, so the best case counts. */
  #missingReplicas(holders: readonly string[], origins: readonly string[]): MissingReplicas {
    const tooFew = Math.max(0, this.#options.replicationFactor - holders.length)
    const sites = this.#known()
    const held = holders.flatMap((id) => sites.get(id) ?? [])
    let least: MissingReplicas | undefined
    for (const id of origins) {
      const origin = sites.get(id)
      const seen = origin && this.#seenFrom(origin, held, tooFew)
      if (seen && (!least || compare(seen, least) < 0)) least = seen
    }
    return least ?? { missing: tooFew, elsewhere: 0, nearby: 0 }
  }

  #seenFrom(origin: Site, held: readonly Site[], tooFew: number): MissingReplicas {
    const { otherZones, otherRegions, ownZone } = this.#requiredFrom(origin)
    const near = held.filter((site) => site !== origin && isSameZone(site, origin)).length
    const elsewhere =
      lacking(otherZones, shareOf(inOtherZones(held, origin))) +
      lacking(otherRegions, shareOf(inOtherRegions(held, origin)))
    const missing = Math.max(tooFew, elsewhere)
    return { missing, elsewhere, nearby: Math.max(0, ownZone - near) }
  }

  /** The replicas that a put at `origin` would place in other zones, other regions and its own zone. */
  #requiredFrom(origin: Site): RequiredReplicas {
    const place = JSON.stringify([origin.region, origin.zone])
    const known = this.#required.get(place)
    if (known) return known
    const { replicationFactor, replicationStrategy } = this.#options
    const { otherZoneReplicas, otherRegionReplicas } = replicationStrategy
    const sites = [...this.#known().values()]
    const others = replicationFactor - 1
    const otherZones = atMost(
      shareOf(inOtherZones(sites, origin)),
      Math.min(otherZoneReplicas, others),
    )
    const left = others - otherZones.copies
    const otherRegions = atMost(
      shareOf(inOtherRegions(sites, origin)),
      Math.min(otherRegionReplicas, left),
    )
    const wanted = { otherZones, otherRegions, ownZone: left - otherRegions.copies }
    this.#required.set(place, wanted)
    return wanted
  }

  #known(): ReadonlyMap<string, Site> {
    const { list } = this.#peers
    if (this.#list === list) return this.#sites
    const { id } = this.#options
    const own = { id, seed: hashOf(id), weight: this.#weight, region: '', zone: '' }
    this.#sites = new Map([own, ...list.map(siteOf)].map((site) => [site.id, site]))
    this.#list = list
    this.#required.clear()
    this.#missing.clear()
    return this.#sites
  }
}

function siteOf({ id, seed, weight, zone, region, zoneInRegion }: PlacedPeer): Site {
  return { id, seed, weight, region: region ?? '', zone: zone ?? zoneInRegion ?? '' }
}

function isSameZone(a: Site, b: Site): boolean {
  return a.region === b.region && a.zone === b.zone
}

function inOtherZones(sites: readonly Site[], { region, zone }: Site): readonly string[] {
  return sites.flatMap((site) => (site.region === region && site.zone !== zone ? site.zone : []))
}

function inOtherRegions(sites: readonly Site[], { region }: Site): readonly string[] {
  return sites.flatMap((site) => (site.region === region ? [] : site.region))
}

function shareOf(places: readonly string[]): Share {
  return { copies: places.length, places: new Set(places).size }
}

function atMost({ copies, places }: Share, most: number): Share {
  return { copies: Math.min(copies, most), places: Math.min(places, most) }
}

function lacking(wanted: Share, held: Share): number {
  return Math.max(0, wanted.copies - held.copies, wanted.places - held.places)
}

function compare(a: MissingReplicas, b: MissingReplicas): number {
  return a.missing - b.missing || a.elsewhere - b.elsewhere || a.nearby - b.nearby
}
