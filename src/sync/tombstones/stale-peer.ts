import type { Entry } from '../../core/entry.ts'
import { intersect, matches } from '../../core/path.ts'
import { wholeOrigin } from '../../core/members/entries.ts'
import type { Horizon } from '../../store/store.ts'
import type { Changes } from '../protocol/messages.ts'

/** Returns the newest timestamp of any tombstone purged under a path or glob that overlaps `key`; 0 if none. */
export function horizonOf(horizons: readonly Horizon[], key: string): bigint {
  let highest = 0n
  for (const { key: other, stamp } of horizons) {
    if (stamp > highest && intersect(other, key) !== undefined) highest = stamp
  }
  return highest
}

/** Returns the highest sequence number of a purged tombstone, among the paths and globs that overlap `key`. */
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
 * Tracks the replicated paths and globs where one node of a link may have missed deletes, because the other node purged
 * the tombstones. Each stays listed until the stale node adopts the other's newest purged timestamp.
 */
export class StaleKeys {
  readonly #staleKeys = new Map<string, { staleness: Staleness; stamp: bigint; until: number }>()

  /**
   * Records that one side of the link may have missed deletes under `key`, whose tombstones the other has purged.
   * @param staleness the reason; only the side that purged knows it
   * @param stamp the GC horizon that the stale side must adopt
   */
  begin(key: string, staleness: Staleness = 'unknown', stamp = 0n): void {
    this.#staleKeys.set(key, { staleness, stamp, until: Infinity })
  }

  of(key: string): Staleness | undefined {
    return this.#staleKeys.get(key)?.staleness
  }

  /**
   * Stops treating a key's changes after `seq` as stale, unless more tombstones were purged than `stamp` covers.
   * @param stamp the tombstone GC horizon that the stale node adopted; omitted by older nodes, which adopt only one
   */
  end(key: string, seq: number, stamp?: bigint): void {
    const staleness = this.#staleKeys.get(key)
    if (staleness !== undefined && (stamp === undefined || stamp >= staleness.stamp))
      staleness.until = seq
  }

  /**
   * Finds the received entries that may resurrect deleted data whose tombstone is already purged. Each is returned with
   * its replicated path or glob (`key`). The peer's own unacknowledged writes are exempt, unless the peer's data was
   * rolled back.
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

  /** Lists the keys that may still lack purged deletes at change-stream position `since`, and drops the rest. */
  at(since: number): string[] {
    for (const [key, { until }] of this.#staleKeys) if (since >= until) this.#staleKeys.delete(key)
    return [...this.#staleKeys.keys()]
  }
}
