import type { Horizon, Store } from '../../store/store.ts'
import { collectedTo, type Staleness, StaleKeys, horizonOf } from './stale-peer.ts'

/** The GC horizon of a shared key, by the key's index. */
export interface RaisedHorizon {
  readonly key: number
  readonly stamp: bigint
}

/** Exchanges GC horizons over a link. A side adopts the other's horizon if it may lack tombstones collected there. */
export class Handover {
  /** Keys for which this node treats the peer as stale. */
  readonly staleKeys = new StaleKeys()
  /** Keys for which the peer treats this node as stale. */
  readonly doubted = new StaleKeys()
  readonly #store: Store
  readonly #keys: readonly string[]
  /** The horizon sent for adoption, for each shared key; negative if none. */
  #sentHorizons: bigint[] = []
  /** The store's horizons at the last check. */
  #lastChecked: readonly Horizon[] = []
  /** The peer's GC horizon for each shared key. */
  #peerHorizons: bigint[] = []

  constructor(store: Store, keys: readonly string[]) {
    this.#store = store
    this.#keys = keys
  }

  /**
   * Returns the horizons for the `stream` message, and marks the peer's stale keys.
   * @param resumed the keys that resume; the peer adopts no horizon for them
   */
  begin(resumed: readonly boolean[], staleKeys: readonly (Staleness | undefined)[]): bigint[] {
    this.#lastChecked = this.#store.horizons()
    const horizons = this.#keys.map((key) => horizonOf(this.#lastChecked, key))
    this.#sentHorizons = horizons.map((stamp, i) => (resumed[i] ? -1n : stamp))
    this.#keys.forEach((key, i) => {
      const staleness = staleKeys[i]
      if (staleness !== undefined) this.staleKeys.begin(key, staleness, horizons[i])
    })
    return horizons
  }

  /** Records the horizons and stale keys of the peer's `stream` message. */
  receive(horizons: readonly bigint[], doubted: readonly boolean[]): void {
    this.#peerHorizons = [...horizons]
    for (const key of this.#keys.filter((_, i) => doubted[i])) this.doubted.begin(key)
  }

  /** Records a raised horizon of the peer. */
  raise({ key, stamp }: RaisedHorizon): void {
    if (stamp > this.#peerHorizons[key]!) this.#peerHorizons[key] = stamp
    this.doubted.begin(this.#keys[key]!)
  }

  /** Returns the peer's GC horizon for adoption, and prevents sending the same horizon back. */
  take(key: string): bigint {
    const place = this.#keys.indexOf(key)
    const stamp = this.#peerHorizons[place] ?? 0n
    if (stamp > this.#sentHorizons[place]!) this.#sentHorizons[place] = stamp
    return stamp
  }

  /**
   * Returns the raised GC horizons of the keys for which the peer may lack collected tombstones. The peer counts as
   * stale until it adopts them.
   * @param has returns the peer's position for a key; undefined until the key is repaired
   */
  due(has: (key: string) => number | undefined): RaisedHorizon[] {
    const horizons = this.#store.horizons()
    // Fast path, since this runs for every message.
    if (horizons === this.#lastChecked) return []
    this.#lastChecked = horizons
    const due: RaisedHorizon[] = []
    for (const [i, key] of this.#keys.entries()) {
      const stamp = horizonOf(horizons, key)
      const at = has(key)
      if (stamp === 0n || stamp <= this.#sentHorizons[i]!) continue
      if (at !== undefined && at >= collectedTo(horizons, key)) continue
      this.#sentHorizons[i] = stamp
      this.staleKeys.begin(key, this.staleKeys.of(key) ?? 'fenced', stamp)
      due.push({ key: i, stamp })
    }
    return due
  }
}
