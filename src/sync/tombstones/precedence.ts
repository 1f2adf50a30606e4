import type { Entry } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { wholeOrigin } from '../../core/members/members.ts'
import type { Staleness } from './stale-peer.ts'

/** The decision on a peer's old entry that may have been deleted here, with the tombstone since purged. */
export type Ruling =
  /** Merge the peer's entry into the local store, like any other replicated change. */
  | 'merged'
  /** Hide the peer's entry from readers until an operator accepts or drops it. */
  | 'withheld'
  /** Delete the peer's entry on all nodes, as this node deleted it before. The tombstone reuses its timestamp. */
  | 'deleted'

export interface OfferingPeer {
  readonly nodeId: string
  /** True if the peer is this node's leader. */
  readonly leads: boolean
  readonly staleness: Staleness
  /** True if this node has stored the peer's entry at some time in the past; undefined if unknown. */
  readonly had: boolean | undefined
}

/**
 * Decides whether to keep an old entry from a long-disconnected peer. The entry may have been deleted meanwhile, and
 * its tombstone purged. By default an operator decides. With the option `leaderWins`, the entry is deleted if the
 * leader once had it, and kept otherwise.
 */
export class Precedence {
  readonly #keys: readonly string[]
  readonly #isKnown: (nodeId: string) => boolean

  /**
   * @param keys the paths and globs where the leader's data wins over that of a peer that may have missed deletes
   * @param isKnown tests whether a node id belongs to a known peer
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
    // A known third node delivers its own writes here. If one is missing, it was deleted or will still arrive.
    return origin === nodeId || !this.#isKnown(origin) ? 'merged' : 'withheld'
  }
}
