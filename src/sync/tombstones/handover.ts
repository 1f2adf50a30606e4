import type { Horizon, Store } from '../../store/store.ts'
import type { HorizonRaised } from '../protocol/messages.ts'
import { collectedTo, type Staleness, StaleKeys, horizonOf } from './stale-peer.ts'

/**
 * Tells a peer the timestamp of the newest purged tombstone for each replicated path or glob, and learns the peer's. A
 * node that may have missed purged deletes adopts the other node's timestamp.
 */
export class Handover {
  /** Replicated paths and globs where the peer may have missed deletes whose tombstones this node has purged. */
  readonly staleKeys = new StaleKeys()
  /** Replicated paths and globs where this node may have missed deletes whose tombstones the peer has purged. */
  readonly doubted = new StaleKeys()
  readonly #store: Store
  readonly #keys: readonly string[]
  /** For each shared key, the timestamp of the newest purged tombstone, as sent to the peer; negative if unsent. */
  readonly #sentHorizons: bigint[] = []
  /** How far the store had purged tombstones when last read. Kept to detect that it has purged more since. */
  #lastChecked: readonly Horizon[] = []
  /** For each replicated path or glob, the timestamp of the newest tombstone that the peer has purged. */
  #peerHorizons: bigint[] = []

  constructor(store: Store, keys: readonly string[]) {
    this.#store = store
    this.#keys = keys
  }

  /**
   * Marks the keys where the peer may have missed a delete. Returns the newest purged tombstone's timestamp per key.
   * @param keys the peer's state for each replicated path or glob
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

  /** Records how far the peer has purged tombstones, and where this node may have missed those deletes. */
  receive(horizons: readonly bigint[], doubted: readonly boolean[]): void {
    this.#peerHorizons = [...horizons]
    for (const key of this.#keys.filter((_, i) => doubted[i])) this.doubted.begin(key)
  }

  /** Records that the peer has purged more tombstones. This node may have missed those deletes. */
  raise({ key, stamp }: HorizonRaised): void {
    if (stamp > this.#peerHorizons[key]!) this.#peerHorizons[key] = stamp
    this.doubted.begin(this.#keys[key]!)
  }

  /** Returns the timestamp of the peer's newest purged tombstone under `key`, and avoids announcing it back. */
  take(key: string): bigint {
    const place = this.#keys.indexOf(key)
    const stamp = this.#peerHorizons[place] ?? 0n
    if (stamp > this.#sentHorizons[place]!) this.#sentHorizons[place] = stamp
    return stamp
  }

  /**
   * Lists the notices that tell the peer of tombstones purged before it received them, one per replicated path or glob.
   * The peer's old versions under those paths stay hidden here until the peer confirms the notice.
   * @param has returns the peer's position in this node's change feed for a path or glob; undefined until its repair
   * ends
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
