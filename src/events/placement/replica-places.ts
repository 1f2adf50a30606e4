import { assertWeight, hashOf, type PeerBook, type PlacedPeer } from '../peers/peers.ts'
import { rank, type ReplicationStrategy } from './placement.ts'
import type { CopyRule } from './census.ts'

interface CopyOptions {
  readonly id: string
  readonly replicationFactor: number
  readonly replicationStrategy: ReplicationStrategy
}

/**
 * A node with its region and zone. An empty name stands for the local node's region or zone. For a node in another
 * region, an empty zone is unknown.
 */
interface Site {
  readonly id: string
  readonly seed: number
  readonly weight: number
  readonly region: string
  readonly zone: string
}

/** A required number of replicas (`copies`), spread over a number of zones or regions (`places`). */
interface Share {
  readonly copies: number
  readonly places: number
}

/** The replicas that an event needs in each kind of location, as seen from the node that accepted the event. */
interface RequiredReplicas {
  readonly otherZones: Share
  readonly otherRegions: Share
  readonly ownZone: number
}

interface MissingReplicas {
  /** The number of copies needed to satisfy both the replication factor and the zone and region rules. */
  readonly missing: number
  /** The number of replicas still needed outside the zone where the event was written. */
  readonly elsewhere: number
  /** The number of replicas still needed in the zone where the event was written. Only breaks ties between nodes. */
  readonly nearby: number
}

const MAX_SETS = 10_000

/**
 * Checks that an event's replicas span enough zones and regions, and picks the node for the next replica.
 *
 * Rules such as "one replica in another zone" depend on which node accepted the event. That node is not recorded. So
 * the rules count as met if they hold from the viewpoint of any node with a replica.
 */
export class ReplicaPlaces {
  readonly #options: CopyOptions
  readonly #peers: PeerBook
  #weight = 1
  #peerList: readonly PlacedPeer[] | undefined
  #sites: ReadonlyMap<string, Site> = new Map()
  readonly #requiredCache = new Map<string, RequiredReplicas>()
  /** Caches the missing-replica count per set of nodes, since a repair sees the same few sets repeatedly. */
  readonly #missingCache = new Map<string, number>()

  constructor(options: CopyOptions, peers: PeerBook) {
    this.#options = options
    this.#peers = peers
  }

  set weight(weight: number) {
    assertWeight(weight)
    this.#weight = weight
    this.#peerList = undefined
  }

  /** Ids of all nodes that accept replicas, this one first. */
  get ids(): readonly string[] {
    return [...this.#currentSites().keys()]
  }

  /** Counts the replicas that an event still lacks under the replication factor and the zone and region rules. */
  missing(all: readonly string[]): number {
    const holders = this.#staying(all)
    const { replicationFactor, replicationStrategy } = this.#options
    const { otherZoneReplicas, otherRegionReplicas } = replicationStrategy
    if (otherZoneReplicas + otherRegionReplicas === 0) {
      return Math.max(0, replicationFactor - holders.length)
    }
    this.#currentSites() // forgets the answers if the peers have changed
    const set = JSON.stringify(holders)
    let missing = this.#missingCache.get(set)
    if (missing === undefined) {
      missing = this.#missingReplicas(holders, holders).missing
      if (this.#missingCache.size >= MAX_SETS) this.#missingCache.clear()
      this.#missingCache.set(set, missing)
    }
    return missing
  }

  /** Returns the rule that chooses nodes for an event's missing replicas. `holders` already have the event. */
  ruleFor(key: string, holders: readonly string[]): CopyRule {
    const origins = this.#staying(holders)
    return {
      missing: (held) => this.missing(held),
      next: (held, candidates) =>
        this.#next(key, { origins, held: this.#staying(held), candidates }),
    }
  }

  /** Leaves out the nodes that are being decommissioned, whose replicas don't count. */
  #staying(holders: readonly string[]): string[] {
    return holders.filter((id) => !this.#peers.isLeaving(id))
  }

  #next(
    key: string,
    event: {
      readonly origins: readonly string[]
      readonly held: readonly string[]
      readonly candidates: readonly string[]
    },
  ): string | undefined {
    const { held, candidates } = event
    // If only leaving nodes had the event, its first new holder counts as the writer.
    const origins = event.origins.length > 0 ? event.origins : held
    const sites = this.#currentSites()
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

  /**
   * Counts an event's missing replicas. The required placement depends on which node first accepted the event. Tries
   * each node of `origins` in that role, and returns the smallest shortfall.
   */
  #missingReplicas(holders: readonly string[], origins: readonly string[]): MissingReplicas {
    const tooFew = Math.max(0, this.#options.replicationFactor - holders.length)
    const sites = this.#currentSites()
    const held = holders.flatMap((id) => sites.get(id) ?? [])
    let least: MissingReplicas | undefined
    for (const id of origins) {
      const origin = sites.get(id)
      const seen = origin && this.#missingFrom(origin, held, tooFew)
      if (seen && (!least || compare(seen, least) < 0)) least = seen
    }
    return least ?? { missing: tooFew, elsewhere: 0, nearby: 0 }
  }

  #missingFrom(origin: Site, held: readonly Site[], tooFew: number): MissingReplicas {
    const { otherZones, otherRegions, ownZone } = this.#requiredFrom(origin)
    const near = held.filter((site) => site !== origin && isSameZone(site, origin)).length
    const elsewhere =
      lacking(otherZones, shareOf(inOtherZones(held, origin))) +
      lacking(otherRegions, shareOf(inOtherRegions(held, origin)))
    const missing = Math.max(tooFew, elsewhere)
    return { missing, elsewhere, nearby: Math.max(0, ownZone - near) }
  }

  /**
   * Computes how many replicas of an event must go to other zones, to other regions, and to the writer's own zone.
   * @param origin the region and zone of the writing node
   */
  #requiredFrom(origin: Site): RequiredReplicas {
    const place = JSON.stringify([origin.region, origin.zone])
    const known = this.#requiredCache.get(place)
    if (known) return known
    const { replicationFactor, replicationStrategy } = this.#options
    const { otherZoneReplicas, otherRegionReplicas } = replicationStrategy
    const sites = [...this.#currentSites().values()]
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
    this.#requiredCache.set(place, wanted)
    return wanted
  }

  #currentSites(): ReadonlyMap<string, Site> {
    const { list, staying } = this.#peers
    if (this.#peerList === list) return this.#sites
    const { id } = this.#options
    const own = { id, seed: hashOf(id), weight: this.#weight, region: '', zone: '' }
    const sites = [...(this.#peers.isLeaving(id) ? [] : [own]), ...staying.map(siteOf)]
    this.#sites = new Map(sites.map((site) => [site.id, site]))
    this.#peerList = list
    this.#requiredCache.clear()
    this.#missingCache.clear()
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
