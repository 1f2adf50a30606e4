import type { Entry } from '../../core/entry.ts'
import { intersect, matches } from '../../core/path.ts'
import { wholeOrigin } from '../../core/members/entries.ts'
import type { Horizon } from '../../store/store.ts'
import type { Changes } from '../protocol/messages.ts'

/** The highest stamp collected under paths that the key covers too. */
export function horizonOf(horizons: readonly Horizon[], key: string): bigint {
  let highest = 0n
  for (const { key: other, stamp } of horizons) {
    if (stamp > highest && intersect(other, key) !== undefined) highest = stamp
  }
  return highest
}

/** The highest sequence number collected under paths that the key covers too. */
export function collectedTo(horizons: readonly Horizon[], key: string): number {
  const sharing = horizons.filter((each) => intersect(each.key, key) !== undefined)
  return Math.max(0, ...sharing.map(({ seq }) => seq))
}

/**
 * Why a peer may lack deletes that this store has forgotten: nothing is known of its epoch (`unknown`); it has less of
 * this store's feed than was collected (`fenced`); or less than it once acknowledged (`rewound`).
 */
export type Staleness = 'unknown' | 'fenced' | 'rewound'

/**
 * Keys under which one side of a link doubts the other, each until that itself holds what it takes in against the
 * horizons. Both sides count along.
 */
export class StaleKeys {
  readonly #staleKeys = new Map<string, { staleness: Staleness; stamp: bigint; until: number }>()

  /**
   * @param staleness why; the side that is doubted is not told
   * @param stamp the horizon that is to be taken over
   */
  begin(key: string, staleness: Staleness = 'unknown', stamp = 0n): void {
    this.#staleKeys.set(key, { staleness, stamp, until: Infinity })
  }

  of(key: string): Staleness | undefined {
    return this.#staleKeys.get(key)?.staleness
  }

  /**
   * What the peer merged after its change of number `seq` needs no more doubt, unless the horizon has risen since.
   * @param stamp the horizon that was taken over; left out by nodes that take over only the first
   */
  end(key: string, seq: number, stamp?: bigint): void {
    const staleness = this.#staleKeys.get(key)
    if (staleness !== undefined && (stamp === undefined || stamp >= staleness.stamp))
      staleness.until = seq
  }

  /**
   * Streamed entries that may undo a delete, each with a key under which the peer is doubted. What it wrote itself is new
   * if nobody has acknowledged it; a peer that was set back can't know that.
   * @param accepted those of the frame's entries that are taken in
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

  /** The keys under which a stretch of the peer's feed that begins at `since` is doubted. */
  at(since: number): string[] {
    for (const [key, { until }] of this.#staleKeys) if (since >= until) this.#staleKeys.delete(key)
    return [...this.#staleKeys.keys()]
  }
}
