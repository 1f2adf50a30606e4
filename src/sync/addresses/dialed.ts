import type { SyncOptions } from '../options.ts'
import { type Offer, offerToLeader, offerToOthers } from '../protocol/sharing.ts'

/** A leader or peer that this node dials. */
export interface DialedNode {
  readonly urls: readonly string[]
  /** True for the leader, whose clock is the reference. */
  readonly leads: boolean
  /** The keys offered to that node. */
  readonly offer: Offer
}

/**
 * Lists the leaders and peers in the options.
 * @param keys this node's shared keys
 */
export function dialedNodes(options: SyncOptions, keys: readonly string[]): DialedNode[] {
  const { leader, otherLeaders = [], leaderKeys = keys, directions } = options
  const { branches = [], peers = [] } = options
  const first = leader === undefined ? [] : [[leader, ...otherLeaders]]
  return [
    ...first.map((urls) => {
      return { urls, leads: true, offer: offerToLeader(leaderKeys, directions) }
    }),
    ...branches.map((branch) => {
      return { urls: [branch.url], leads: false, offer: offerToLeader(branch.keys, directions) }
    }),
    ...peers.map((url) => {
      return { urls: [url], leads: false, offer: offerToOthers(keys, directions) }
    }),
  ]
}
