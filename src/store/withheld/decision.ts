// Decides on a peer's version that may undo a delete whose tombstone is purged, or replace an evicted entry. Each fact
// is read by one table, and an absent fact is false. `npm run docs` copies the rows' comments into a README.

/** A decision table. The first row that applies decides. */
export type Rules<Facts, Outcome> = readonly (readonly [
  applies: (facts: Facts) => unknown,
  Outcome,
])[]

export function decide<F, O>(rules: Rules<F, O>, facts: F): O {
  return rules.find(([applies]) => applies(facts))![1]
}

/**
 * - `merge`: treat the version as any other change.
 * - `withhold`: store it hidden, until an operator releases or drops it.
 * - `protect`: withhold it, and mark it as the replacement of an evicted entry.
 * - `ignore`: do nothing.
 * - `delete`: delete it on all nodes, by a tombstone with its own timestamp.
 */
export type Treatment = 'merge' | 'withhold' | 'protect' | 'ignore' | 'delete'

export interface CommitFacts {
  readonly replacesEvicted?: boolean
  readonly isWithheldAlready?: boolean
  readonly cannotUndoDelete?: boolean
  readonly followsWithheld?: boolean
  readonly suspicion?: Suspicion
}

export const COMMIT_RULES: Rules<CommitFacts, Treatment> = [
  // The version would replace an entry that its sender has evicted.
  [(facts) => facts.replacesEvicted, 'protect'],
  // This version or a newer one is withheld, and it comes again from the same peer or by a repair.
  [(facts) => facts.isWithheldAlready, 'ignore'],
  // The version is a tombstone, is newer than the GC horizon, or meets an entry or a later delete.
  [(facts) => facts.cannotUndoDelete, 'merge'],
  // The sender's older version is withheld, so the sender accepted this one from another node unchecked.
  [(facts) => facts.followsWithheld, 'withhold'],
  // The link reports the entry as `deleted`.
  [(facts) => facts.suspicion === 'deleted', 'delete'],
  // The link reports the entry as `doubted`.
  [(facts) => facts.suspicion === 'doubted', 'withhold'],
  // Otherwise.
  [() => true, 'merge'],
]

/** A link's knowledge of an entry, in the terms of `MergeSource`. Stores of other authors understand only these. */
export type Suspicion = 'none' | 'doubted' | 'deleted'

/** The facts about an entry from a stale peer, which may have missed deletes whose tombstones are purged. */
export interface SenderFacts {
  readonly isPulled?: boolean
  readonly mayBeEvicted?: boolean
  readonly isUnacknowledged?: boolean
  readonly isSenderRewound?: boolean
  readonly leaderWins?: boolean
  readonly evictsPath?: boolean
  readonly isSenderLeader?: boolean
  /** Whether this node once had the entry; undefined if that is not known. */
  readonly wasHere?: boolean | undefined
  /** Who last wrote the whole entry: the sender, one of its devices, another known peer, or somebody else. */
  readonly author?: 'sender' | 'device' | 'peer' | 'other'
  readonly isPatched?: boolean
}

export const SENDER_RULES: Rules<SenderFacts, Suspicion> = [
  // This node pulls the path from the sender.
  [(facts) => facts.isPulled, 'none'],
  // This node may have evicted the entry. A delete would remove the leader's copy too.
  [(facts) => facts.mayBeEvicted, 'none'],
  // The sender wrote the entry, has lost no data, and no node has acknowledged it. So nobody can have deleted it.
  [
    (facts) => facts.isUnacknowledged && facts.author !== 'device' && !facts.isSenderRewound,
    'none',
  ],
  // The option `leaderWins` does not cover the path.
  [(facts) => !facts.leaderWins, 'doubted'],
  // An eviction rule covers the path. A machine that this node replaced may have evicted the entry at a lower age.
  [(facts) => facts.evictsPath, 'doubted'],
  // The sender is this node's leader.
  [(facts) => facts.isSenderLeader, 'none'],
  // The sender has lost data, or can't say whether this node once had the entry.
  [(facts) => facts.isSenderRewound || facts.wasHere === undefined, 'doubted'],
  // This node once had the entry.
  [(facts) => facts.wasHere, 'deleted'],
  // The sender last wrote the whole entry.
  [(facts) => facts.author === 'sender', 'none'],
  // A device of the sender wrote the entry, and may have delivered it to another node too.
  [(facts) => facts.author === 'device', 'doubted'],
  // The version patches another writer's entry, or is by a known peer, which would have delivered it itself.
  [(facts) => facts.isPatched || facts.author === 'peer', 'doubted'],
  // Otherwise.
  [() => true, 'none'],
]
