import type { Horizon, Store } from '../../store/store.ts'
import type { HorizonRaised } from '../protocol/messages.ts'
import { collectedTo, type Staleness, StaleKeys, horizonOf } from './stale-peer.ts'

/**
 * Exchanges tombstone GC horizons with a peer, one per replicated path or glob. A horizon is the timestamp of a node's
 * newest purged tombstone. A node adopts its peer's horizon if it may have missed the purged deletes.
 */
export class Handover {
  /** Replicated paths and globs where the peer may have missed deletes whose tombstones this node has purged. */
  readonly staleKeys = new StaleKeys()
  /** The path patterns for which this node may have missed deletes, because the peer has purged the tombstones. */
  readonly doubted = new StaleKeys()
  readonly #store: Store
  readonly #keys: readonly string[]
  /** The tombstone GC horizon last sent to the peer, for each replicated path or glob. Negative if none was sent. */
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
   * Records the replicated paths and globs under which the peer may have missed a delete.
   * @param keys the peer's state for each replicated path or glob
   * @returns for each path or glob, the timestamp up to which this node has purged tombstones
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

  /** Records the peer's tombstone GC horizons. `doubted` flags the paths where this node may have missed deletes. */
  receive(horizons: readonly bigint[], doubted: readonly boolean[]): void {
    this.#peerHorizons = [...horizons]
    for (const key of this.#keys.filter((_, i) => doubted[i])) this.doubted.begin(key)
  }

  /** Handles a peer's notice that it has purged tombstones. This node may have missed the purged deletes. */
  raise({ key, stamp }: HorizonRaised): void {
    if (stamp > this.#peerHorizons[key]!) this.#peerHorizons[key] = stamp
    this.doubted.begin(this.#keys[key]!)
  }

  /** Returns the timestamp of the peer's newest purged tombstone under `key`. Records that the peer knows of it. */
  take(key: string): bigint {
    const place = this.#keys.indexOf(key)
    const stamp = this.#peerHorizons[place] ?? 0n
    if (stamp > this.#sentHorizons[place]!) this.#sentHorizons[place] = stamp
    return stamp
  }

  /**
   * Lists the purge notices to send to the peer, one per replicated path or glob. A notice says that tombstones were
   * purged before the peer received them. Until the peer confirms a notice, this node hides the peer's old versions of
   * the affected paths.
   * @param has returns the peer's position in this node's change feed for a path or glob, or undefined until
   * anti-entropy repair ends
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
