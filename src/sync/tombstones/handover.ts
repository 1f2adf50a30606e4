import type { Horizon, Store } from '../../store/store.ts'
import type { HorizonRaised } from '../protocol/messages.ts'
import { collectedTo, type Staleness, StaleKeys, horizonOf } from './stale-peer.ts'

/** Exchanges GC horizons over a link. A side adopts the other's horizon if it may lack tombstones collected there. */
export class Handover {
  /** Keys for which this node treats the peer as stale. */
  readonly staleKeys = new StaleKeys()
  /** Keys for which the peer treats this node as stale. */
  readonly doubted = new StaleKeys()
  readonly #store: Store
  readonly #keys: readonly string[]
  /** The horizon sent for adoption, for each shared key; negative if none. */
  readonly #sentHorizons: bigint[] = []
  /** The store's horizons at the last check. */
  #lastChecked: readonly Horizon[] = []
  /** The peer's GC horizon for each shared key. */
  #peerHorizons: bigint[] = []

  constructor(store: Store, keys: readonly string[]) {
    this.#store = store
    this.#keys = keys
  }

  /**
   * Returns the horizons for the `stream` message, and marks the keys for which the peer is stale.
   * @param keys the peer's state for each shared key; it adopts no horizon for a key that resumes
   */
  begin(keys: readonly { resumes: boolean; staleness: Staleness | undefined }[]): bigint[] {
    this.#lastChecked = this.#store.horizons()
    const horizons = this.#keys.map((key) => horizonOf(this.#lastChecked, key))
    keys.forEach(({ resumes, staleness }, i) => {
      this.#sentHorizons[i] = resumes ? -1n : horizons[i]!
      if (staleness !== undefined) this.staleKeys.begin(this.#keys[i]!, staleness, horizons[i])
    })
    return horizons
  }

  /** Records the horizons and stale keys of the peer's `stream` message. */
  receive(horizons: readonly bigint[], doubted: readonly boolean[]): void {
    this.#peerHorizons = [...horizons]
    for (const key of this.#keys.filter((_, i) => doubted[i])) this.doubted.begin(key)
  }

  /** Records a raised horizon of the peer. */
  raise({ key, stamp }: HorizonRaised): void {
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
  due(has: (key: string) => number | undefined): HorizonRaised[] {
    const horizons = this.#store.horizons()
    // Fast path, since this runs for every message.
    if (horizons === this.#lastChecked) return []
    this.#lastChecked = horizons
    const due: HorizonRaised[] = []
    for (const [i, key] of this.#keys.entries()) {
      const stamp = horizonOf(horizons, key)
      const at = has(key)
      if (stamp === 0n || stamp <= this.#sentHorizons[i]!) continue
      if (at !== undefined && at >= collectedTo(horizons, key)) continue
      this.#sentHorizons[i] = stamp
      this.staleKeys.begin(key, this.staleKeys.of(key) ?? 'fenced', stamp)
      due.push({ kind: 'horizon', key: i, stamp })
    }
    return due
  }
}
