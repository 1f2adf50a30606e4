import { intersect } from '../../../core/path.ts'
import type { Horizon } from '../../../store/store.ts'

/** Returns the timestamp of the newest purged tombstone in any path pattern overlapping `key`; 0 if none. */
export function horizonOf(horizons: readonly Horizon[], key: string): bigint {
  let highest = 0n
  for (const { key: other, stamp } of horizons) {
    if (stamp > highest && intersect(other, key) !== undefined) highest = stamp
  }
  return highest
}

/** Returns the sequence number up to which tombstones may have been purged under the path or glob `key`. */
export function collectedTo(horizons: readonly Horizon[], key: string): number {
  const sharing = horizons.filter((each) => intersect(each.key, key) !== undefined)
  return Math.max(0, ...sharing.map(({ seq }) => seq))
}

/**
 * The reason why a peer may have missed deletes whose tombstones this node has purged.
 *
 * - `unknown`: this node has no record of the peer.
 * - `fenced`: tombstones were purged before the peer acknowledged them, or an operator removed the peer.
 * - `rewound`: the peer has lost changes after acknowledging them.
 */
export type Staleness = 'unknown' | 'fenced' | 'rewound'

/**
 * Tracks the replicated paths and globs where a node may have missed deletes, because its peer has purged the
 * tombstones. Tracking ends once the node has recorded the timestamp up to which the peer purged them.
 */
export class StaleKeys {
  readonly #staleKeys = new Map<string, { staleness: Staleness; stamp: bigint; until: number }>()

  /**
   * Records that a node may have missed deletes under the path or glob `key`. The tombstones of those deletes are
   * already purged.
   * @param staleness why the deletes may have been missed; only the node that purged the tombstones knows this
   * @param stamp the timestamp up to which tombstones were purged; the node that missed them must adopt it
   */
  begin(key: string, staleness: Staleness = 'unknown', stamp = 0n): void {
    this.#staleKeys.set(key, { staleness, stamp, until: Infinity })
  }

  of(key: string): Staleness | undefined {
    return this.#staleKeys.get(key)?.staleness
  }

  /**
   * Records that a node has learned of the purged tombstones under `key`. Its changes after sequence number `seq` are
   * trusted again.
   * @param timestamp the time up to which the node knows of purged tombstones. The call does nothing if newer ones
   * were purged since.
   */
  end(key: string, seq: number, timestamp?: bigint): void {
    const staleness = this.#staleKeys.get(key)
    if (staleness !== undefined && (timestamp === undefined || timestamp >= staleness.stamp))
      staleness.until = seq
  }

  /** Lists the paths and globs where a node's changes after sequence number `since` could still undo a delete. */
  at(since: number): string[] {
    for (const [key, { until }] of this.#staleKeys) if (since >= until) this.#staleKeys.delete(key)
    return [...this.#staleKeys.keys()]
  }
}
