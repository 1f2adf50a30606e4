import type { Horizon, Store } from '../../../store/store.ts'
import type { HorizonRaised } from '../../protocol/messages.ts'
import { collectedTo, type Staleness, StaleKeys, horizonOf } from './stale-peer.ts'

/**
 * Exchanges GC horizons with one peer. A GC horizon is the timestamp of the newest purged tombstone under a replicated
 * path or glob. A node that may have missed those deletes adopts the peer's horizon.
 */
export class HorizonExchange {
  /** The replicated path patterns where the peer may have missed deletes. This node has purged those tombstones. */
  readonly staleKeys = new StaleKeys()
  /** The path patterns under which this node may have missed deletes. The peer has already purged the tombstones. */
  readonly doubted = new StaleKeys()
  readonly #store: Store
  readonly #keys: readonly string[]
  /** The tombstone GC horizon last sent to the peer, for each replicated path or glob. Negative if none was sent. */
  readonly #sentHorizons: bigint[] = []
  /** The store's tombstone purge progress at the last check. Compared with the current one to detect new purges. */
  #lastChecked: readonly Horizon[] = []
  /** For each replicated path or glob, the timestamp of the newest tombstone that the peer has purged. */
  #peerHorizons: bigint[] = []

  constructor(store: Store, keys: readonly string[]) {
    this.#store = store
    this.#keys = keys
  }

  /**
   * Starts tracking the replicated paths and globs where the peer may have missed a delete.
   * @param keys for each path or glob, whether the peer resumes from a checkpoint, and whether it may be stale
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

  /**
   * Records up to which timestamp the peer has purged tombstones, for each replicated path or glob.
   * @param doubted for each path or glob, true if this node may have missed deletes there
   */
  receive(horizons: readonly bigint[], doubted: readonly boolean[]): void {
    this.#peerHorizons = [...horizons]
    for (const key of this.#keys.filter((_, i) => doubted[i])) this.doubted.begin(key)
  }

  /** Returns the timestamp up to which the peer has said that it has purged tombstones under `key`. */
  peerHorizon(key: string): bigint {
    return this.#peerHorizons[this.#keys.indexOf(key)] ?? 0n
  }

  /** Handles a peer's notice that it has purged tombstones. Records that this node may have missed those deletes. */
  raise({ key, stamp }: HorizonRaised): void {
    if (stamp > this.#peerHorizons[key]!) this.#peerHorizons[key] = stamp
    this.doubted.begin(this.#keys[key]!)
  }

  /**
   * Returns the timestamp up to which the peer has purged tombstones under `key`, for this node to adopt. Also marks it
   * as known to the peer, so that it is not announced back.
   */
  take(key: string): bigint {
    const place = this.#keys.indexOf(key)
    const timestamp = this.#peerHorizons[place] ?? 0n
    if (timestamp > this.#sentHorizons[place]!) this.#sentHorizons[place] = timestamp
    return timestamp
  }

  /**
   * Lists the messages that warn the peer of tombstones purged before it received them. Until the peer confirms such a
   * warning, this node quarantines old versions from it.
   * @param has returns how far the peer has acknowledged this node's changes to a path or glob; undefined during the
   * initial sync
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
