import type { Entry } from '../../core/entry.ts'
import { intersect, matches } from '../../core/path.ts'
import { wholeOrigin } from '../../core/members/entries.ts'
import type { Horizon } from '../../store/store.ts'
import type { Changes } from '../protocol/messages.ts'

/** Returns the timestamp of the newest purged tombstone, or 0. Considers all globs that overlap `key`. */
export function horizonOf(horizons: readonly Horizon[], key: string): bigint {
  let highest = 0n
  for (const { key: other, stamp } of horizons) {
    if (stamp > highest && intersect(other, key) !== undefined) highest = stamp
  }
  return highest
}

/** Returns the highest sequence number of the purged tombstones that may concern the path pattern `key`. */
export function collectedTo(horizons: readonly Horizon[], key: string): number {
  const sharing = horizons.filter((each) => intersect(each.key, key) !== undefined)
  return Math.max(0, ...sharing.map(({ seq }) => seq))
}

/**
 * The reason why a peer may have missed deletes whose tombstones are purged.
 *
 * - `unknown`: this node has no record of the peer.
 * - `fenced`: the peer's position is before the purged tombstones, or an operator declared the peer gone.
 * - `rewound`: the peer has lost changes after acknowledging them.
 */
export type Staleness = 'unknown' | 'fenced' | 'rewound'

/**
 * Tracks the replicated paths and globs where a node may have missed deletes, because its peer has purged the
 * tombstones. Tracking ends when that node adopts the peer's tombstone GC horizon.
 */
export class StaleKeys {
  readonly #staleKeys = new Map<string, { staleness: Staleness; stamp: bigint; until: number }>()

  /**
   * Marks the path or glob `key` as stale: one node may have missed deletes there, and its peer has purged the
   * tombstones.
   * @param staleness why the deletes may have been missed; known only to the purging node
   * @param stamp the timestamp up to which tombstones were purged; the stale node must adopt it
   */
  begin(key: string, staleness: Staleness = 'unknown', stamp = 0n): void {
    this.#staleKeys.set(key, { staleness, stamp, until: Infinity })
  }

  of(key: string): Staleness | undefined {
    return this.#staleKeys.get(key)?.staleness
  }

  /**
   * Marks the peer as no longer stale for the path pattern `key`, from sequence number `seq` on. Does nothing if
   * tombstones newer than `stamp` have been purged.
   * @param stamp the newest purge timestamp that the stale peer has adopted; older releases omit it
   */
  end(key: string, seq: number, stamp?: bigint): void {
    const staleness = this.#staleKeys.get(key)
    if (staleness !== undefined && (stamp === undefined || stamp >= staleness.stamp))
      staleness.until = seq
  }

  /**
   * Finds the received entries that could undo a delete whose tombstone is purged. Returns each entry with its
   * replicated path or glob (`key`). Skips the peer's own unacknowledged writes, unless the peer was rolled back.
   * @param accepted the valid entries of the received message
   */
  paths(
    { since, entries, heard = [] }: Changes,
    accepted: readonly Entry[],
    peer: string,
  ): { readonly entry: Entry; readonly key: string }[] {
    const keys = this.at(since)
    if (keys.length === 0) return []
    const old = new Set(heard.map((place) => entries[place]))
    return accepted.flatMap((entry) => {
      const isNew = wholeOrigin(entry) === peer && !old.has(entry)
      const key = keys.find(
        (each) => matches(each, entry.path) && !(isNew && this.of(each) !== 'rewound'),
      )
      return key === undefined ? [] : [{ entry, key }]
    })
  }

  /** Lists the paths and globs still marked as stale at stream position `since`. Removes the expired marks. */
  at(since: number): string[] {
    for (const [key, { until }] of this.#staleKeys) if (since >= until) this.#staleKeys.delete(key)
    return [...this.#staleKeys.keys()]
  }
}
