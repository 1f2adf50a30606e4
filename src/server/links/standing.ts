import type { SyncStatus } from '../../sync/status.ts'

/** A node's sync state with its leader, as reported to clients. */
export interface LeaderStanding {
  /** The leader's node id, or the leader's address if this node has never connected to it. */
  readonly id: string
  /** True while this node is connected to its leader and has finished the initial sync of all replicated paths. */
  readonly inStep: boolean
  /** The time of the last disconnect from the leader, in Unix ms. Absent if in sync or never connected. */
  readonly sinceMs?: number
}

/** Derives a node's sync state with its leader, if any. Of several leaders, picks one that is out of sync. */
export function standingOf({ links, waiting, peers }: SyncStatus): LeaderStanding | undefined {
  const since = (peer: string | undefined): { sinceMs?: number } => {
    const sinceMs = peers.find((known) => known.peer === peer)?.endedMs
    return sinceMs === undefined ? {} : { sinceMs }
  }
  const leaders = [
    ...waiting
      .filter(({ leads }) => leads)
      .map(({ peer, url }) => ({ id: peer ?? url, inStep: false, ...since(peer) })),
    ...links
      .filter(({ leads }) => leads)
      .map(({ peer, url = '', open, unrepaired }) => {
        const inStep = open && unrepaired.length === 0
        return { id: peer ?? url, inStep, ...(!inStep && since(peer)) }
      }),
  ]
  return leaders.find(({ inStep }) => !inStep) ?? leaders[0]
}
