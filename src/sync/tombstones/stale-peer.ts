import type { Entry } from '../../core/entry.ts'
import { intersect, matches } from '../../core/path.ts'
import { wholeOrigin } from '../../core/members/entries.ts'
import type { Horizon } from '../../store/store.ts'
import type { Changes } from '../protocol/messages.ts'

/** The highest stamp of a collected tombstone under keys that overlap `key`. */
export function horizonOf(horizons: readonly Horizon[], key: string): bigint {
  let highest = 0n
  for (const { key: other, stamp } of horizons) {
    if (stamp > highest && intersect(other, key) !== undefined) highest = stamp
  }
  return highest
}

/** The highest sequence number of a collected tombstone under keys that overlap `key`. */
export function collectedTo(horizons: readonly Horizon[], key: string): number {
  const sharing = horizons.filter((each) => intersect(each.key, key) !== undefined)
  return Math.max(0, ...sharing.map(({ seq }) => seq))
}

/**
 * The reason why a peer may have missed purged deletes. `unknown`: this node has no record of it. `fenced`: it is
 * behind the purged tombstones, or was declared gone. `rewound`: it has lost changes that it had acknowledged.
 */
export type Staleness = 'unknown' | 'fenced' | 'rewound'

/**
 * The keys for which one side of a link may have missed deletes that the other has purged. A key stays listed until
 * that side has adopted the other's GC horizon.
 */
export class StaleKeys {
  readonly #staleKeys = new Map<string, { staleness: Staleness; stamp: bigint; until: number }>()

  /**
   * Marks a key as one whose purged deletes may have been missed.
   * @param staleness the reason, which only the purging side knows
   * @param stamp the GC horizon to adopt
   */
  begin(key: string, staleness: Staleness = 'unknown', stamp = 0n): void {
    this.#staleKeys.set(key, { staleness, stamp, until: Infinity })
  }

  of(key: string): Staleness | undefined {
    return this.#staleKeys.get(key)?.staleness
  }

  /**
   * Clears the mark of a key for changes after `seq`, unless more tombstones were purged meanwhile.
   * @param stamp the adopted GC horizon; omitted by older nodes, which adopt only the first
   */
  end(key: string, seq: number, stamp?: bigint): void {
    const staleness = this.#staleKeys.get(key)
    if (staleness !== undefined && (stamp === undefined || stamp >= staleness.stamp))
      staleness.until = seq
  }

  /**
   * Finds the streamed entries that may undo a purged delete, each with its key. The peer's own unacknowledged writes
   * are exempt, unless the peer was rolled back.
   * @param accepted the frame's valid entries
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

  /** Lists the keys under which deletes may still have been missed at stream position `since`; forgets the others. */
  at(since: number): string[] {
    for (const [key, { until }] of this.#staleKeys) if (since >= until) this.#staleKeys.delete(key)
    return [...this.#staleKeys.keys()]
  }
}
