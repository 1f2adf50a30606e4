// An entry that a peer sends may have been deleted here, with its tombstone purged since. This file has the one
// decision on such an entry. The link supplies what it knows of the sender, and the commit what the store holds.

/**
 * - `merge`: treat it as any other change.
 * - `withhold`: store it hidden, until an operator releases or drops it.
 * - `ignore`: do nothing, since this version or a newer one is withheld already.
 * - `delete`: delete it on all nodes, by a tombstone with its own timestamp.
 */
export type ReturnDecision = 'merge' | 'withhold' | 'ignore' | 'delete'

/** The facts that decide on a returning entry. An absent one is false. */
export interface ReturnFacts {
  /** This version or a newer one is withheld, and it comes again from the same peer or by a repair. */
  readonly isWithheldAlready?: boolean
  /** It is a tombstone, the store holds an entry or a later delete at its path, or it is newer than the GC horizon. */
  readonly cannotUndoDelete?: boolean
  /** An older version from the same peer is withheld, and that peer only passes this one on. */
  readonly followsWithheld?: boolean

  /** The sender may have missed deletes whose tombstones are purged. */
  readonly isSenderStale?: boolean
  /** The sender has lost data, so it no longer knows who had which entry. */
  readonly isSenderRewound?: boolean
  readonly isSenderLeader?: boolean
  /** This node pulls the path from the sender. */
  readonly isPulled?: boolean
  /** The sender wrote it, and no node has acknowledged it. So nobody can have deleted it. */
  readonly isUnacknowledged?: boolean
  /** This node evicts entries of its path and age. Taken for deleted, it would be deleted at the leader too. */
  readonly mayBeEvicted?: boolean

  /** The option `leaderWins` covers the path. */
  readonly leaderWins?: boolean
  /** Whether this node once had the entry; undefined if that is not known. */
  readonly wasHere?: boolean | undefined
  /** Who last wrote the whole entry: the sender, another known peer, or somebody else, such as a device. */
  readonly author?: 'sender' | 'peer' | 'other'
  /** Single fields were changed since. */
  readonly isPatched?: boolean
}

/** The first row that applies decides. */
const RULES: readonly (readonly [applies: (facts: ReturnFacts) => unknown, ReturnDecision])[] = [
  [(facts) => facts.isWithheldAlready, 'ignore'],
  [(facts) => facts.cannotUndoDelete, 'merge'],
  // That peer still has the entry, so it took the newer version unchecked.
  [(facts) => facts.followsWithheld, 'withhold'],
  [(facts) => !facts.isSenderStale || facts.isPulled || facts.mayBeEvicted, 'merge'],
  [(facts) => facts.isUnacknowledged && !facts.isSenderRewound, 'merge'],
  [(facts) => !facts.leaderWins, 'withhold'],
  [(facts) => facts.isSenderLeader, 'merge'],
  [(facts) => facts.isSenderRewound || facts.wasHere === undefined, 'withhold'],
  [(facts) => facts.wasHere, 'delete'],
  [(facts) => facts.author === 'sender', 'merge'],
  // A patch must not revive the entry of another node. A known peer delivers its own writes, unless they were deleted.
  [(facts) => facts.isPatched || facts.author === 'peer', 'withhold'],
]

export function decideReturn(facts: ReturnFacts): ReturnDecision {
  return RULES.find(([applies]) => applies(facts))?.[1] ?? 'merge'
}
