export interface ReplicaCensus {
  readonly replicationFactor: number
  readonly holders: readonly string[]
  /** Nodes that lack the event, in order of preference as replicas. */
  readonly lacking: readonly string[]
  /** Nodes that did not answer, and so may have the event. */
  readonly unknown: readonly string[]
}

export interface RepairPlan {
  readonly copies: readonly string[]
  /** Further nodes to try if copying the event to a chosen node fails. */
  readonly spares: readonly string[]
  /** The number of replicas that the event will still lack after the planned copies are made. */
  readonly missing: number
  /** The number of the event's replicas that unreachable nodes are assumed to hold. */
  readonly unconfirmed: number
}

/**
 * Chooses the nodes that an under-replicated event must be copied to. Unreachable nodes are assumed
 * to have it, so that a short outage does not trigger a copy of everything.
 */
export function planRepair(
  census: ReplicaCensus,
  rule: CopyRule = inOrder(census.replicationFactor),
): RepairPlan {
  const { lacking, unknown } = census
  const holders = [...census.holders]
  const unconfirmed = choose(rule, holders, unknown, true).length
  const copies = choose(rule, holders, lacking, false)
  const spares = copies.length === 0 ? [] : lacking.filter((id) => !copies.includes(id))
  return { copies, spares, missing: rule.missing(holders), unconfirmed }
}

/** A strategy for choosing the nodes that receive an event's missing replicas. */
export interface CopyRule {
  /** The number of further replicas needed, given the nodes that have the event. */
  missing(holders: readonly string[]): number
  /** Picks the best node for an event's next replica. Returns undefined if no candidate improves the placement. */
  next(holders: readonly string[], candidates: readonly string[]): string | undefined
}

/** Creates a replica placement rule that takes the first `replicationFactor` nodes, ignoring zones and regions. */
function inOrder(replicationFactor: number): CopyRule {
  const missing = (holders: readonly string[]) => Math.max(0, replicationFactor - holders.length)
  return { missing, next: (_holders, [first]) => first }
}

/**
 * Chooses additional replica nodes for an event until `rule` is satisfied.
 * @param holders the nodes with a replica; the chosen nodes are appended
 * @param useful true to stop early if the next node would not help to satisfy `rule`
 * @returns the chosen nodes
 */
function choose(rule: CopyRule, holders: string[], candidates: readonly string[], useful: boolean) {
  const chosen: string[] = []
  for (let missing = rule.missing(holders); missing > 0; missing = rule.missing(holders)) {
    const left = candidates.filter((id) => !chosen.includes(id))
    const next = rule.next(holders, left)
    if (next === undefined) break
    if (useful && rule.missing([...holders, next]) === missing) break
    chosen.push(next)
    holders.push(next)
  }
  return chosen
}

export interface RepairReport {
  /** The number of distinct events that the repair checked. */
  readonly events: number
  readonly copied: number
  /** The number of events that remain under-replicated. */
  readonly missing: number
  /** The number of events whose replica count is uncertain, because some replicas may be on unreachable nodes. */
  readonly unconfirmed: number
  /** The number of keys under which nodes have different events. */
  readonly conflicts: number
  /** Ids of the nodes that did not answer. */
  readonly unreachable: readonly string[]
}
