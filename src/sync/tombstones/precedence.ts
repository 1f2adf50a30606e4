import type { Entry } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { wholeOrigin } from '../../core/members/entries.ts'
import type { Staleness } from './stale-peer.ts'

/** The decision on a peer's old entry, which may have been deleted here by a tombstone that is now purged. */
export type Ruling =
  /** Merge the entry as usual. */
  | 'merged'
  /** Withhold the entry until an operator decides. */
  | 'withheld'
  /** Delete the entry on all nodes, since it was deleted here. The tombstone gets the entry's own stamp. */
  | 'deleted'

export interface OfferingPeer {
  readonly nodeId: string
  /** True if the peer is this node's leader. */
  readonly leads: boolean
  readonly staleness: Staleness
  /** True if this node once had the entry; undefined if unknown. */
  readonly had: boolean | undefined
}

/**
 * Decides on the old entries of a peer that may have missed purged deletes. Under `leaderWins` keys, an entry counts as
 * deleted if the leader once had it, and otherwise as new. Under other keys an operator decides.
 */
export class Precedence {
  readonly #keys: readonly string[]
  readonly #isKnown: (nodeId: string) => boolean

  /**
   * @param keys the keys where the leader's state wins
   * @param isKnown true for known peers
   */
  constructor(keys: readonly string[], isKnown: (nodeId: string) => boolean) {
    this.#keys = keys
    this.#isKnown = isKnown
  }

  rule(entry: Entry, { nodeId, leads, staleness, had }: OfferingPeer): Ruling {
    if (!this.#keys.some((key) => matches(key, entry.path))) return 'withheld'
    if (leads) return 'merged'
    // A rolled-back peer no longer knows which entries this node had.
    if (staleness === 'rewound' || had === undefined) return 'withheld'
    if (had) return 'deleted'
    const origin = wholeOrigin(entry)
    // A change of single members must not resurrect another node's entry.
    if (entry.members !== undefined && origin !== nodeId) return 'withheld'
    // A known third node sends its writes itself, so this one is either deleted or on its way.
    return origin === nodeId || !this.#isKnown(origin) ? 'merged' : 'withheld'
  }
}
