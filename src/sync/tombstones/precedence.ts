import type { Entry } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { wholeOrigin } from '../../core/members/entries.ts'
import type { Staleness } from './stale-peer.ts'

/** The decision on an entry that may be older than a delete which is forgotten here. */
export type Ruling =
  /** It is merged like any other. */
  | 'merged'
  /** It is withheld until somebody decides. */
  | 'withheld'
  /** It was deleted here, and is deleted everywhere, as of its own stamp. */
  | 'deleted'

/** The peer that offers the entry. */
export interface Offerer {
  readonly nodeId: string
  /** True if it is this node's leader. */
  readonly leads: boolean
  readonly staleness: Staleness
  /** True if this node once had the entry; undefined if that can't be told. */
  readonly had: boolean | undefined
}

/**
 * Decides by key what a node that was away for long brings back. Under the keys on its list the leader's state wins: what
 * it once had and has no more was deleted, and what was written elsewhere since is news. Under others people decide.
 */
export class Precedence {
  readonly #keys: readonly string[]
  readonly #isKnown: (nodeId: string) => boolean

  /**
   * @param keys where the leader's state wins
   * @param isKnown true of nodes that this one was linked with
   */
  constructor(keys: readonly string[], isKnown: (nodeId: string) => boolean) {
    this.#keys = keys
    this.#isKnown = isKnown
  }

  rule(entry: Entry, { nodeId, leads, staleness, had }: Offerer): Ruling {
    if (!this.#keys.some((key) => matches(key, entry.path))) return 'withheld'
    if (leads) return 'merged'
    // A peer that was taken back can't know who has what.
    if (staleness === 'rewound' || had === undefined) return 'withheld'
    if (had) return 'deleted'
    const origin = wholeOrigin(entry)
    // A change of members brings back nothing that another node wrote.
    if (entry.members !== undefined && origin !== nodeId) return 'withheld'
    // Writes of a third node come from that node itself, if it is linked here: they were deleted, or are on their way.
    return origin === nodeId || !this.#isKnown(origin) ? 'merged' : 'withheld'
  }
}
