import type { SyncOptions } from '../options.ts'
import { type Offer, offerToLeader, offerToOthers } from '../protocol/sharing.ts'

/** A leader or peer that this node dials. */
export interface DialedNode {
  readonly urls: readonly string[]
  /** True if the dialed node is this node's leader. The leader's clock serves as the reference time. */
  readonly leads: boolean
  readonly offer: Offer
}

/**
 * Lists the leaders and peers that this node is configured to connect to.
 * @param keys the paths and globs that this node replicates
 */
export function dialedNodes(options: SyncOptions, keys: readonly string[]): DialedNode[] {
  const { leader, otherLeaders = [], leaderKeys = keys, directions } = options
  const { branches = [], peers = [] } = options
  const toLeader = offerToLeader(leaderKeys, directions)
  return [
    ...(leader === undefined
      ? []
      : [{ urls: [leader, ...otherLeaders], leads: true, offer: toLeader }]),
    ...branches.map(({ url, keys }) => ({
      urls: [url],
      leads: false,
      offer: offerToLeader(keys, directions),
    })),
    ...peers.map((url) => ({ urls: [url], leads: false, offer: offerToOthers(keys, directions) })),
  ]
}
