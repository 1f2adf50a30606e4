import { intersect } from '../../core/path.ts'
import { isOwnEpoch } from '../../sync/protocol/epochs.ts'
import type { Links } from '../links/links.ts'

/**
 * Lists the peers that may have writes under the pattern which this node has lost in a restore: those that report so,
 * and those that have not caught up since.
 */
export async function unrecoveredPeers(links: Links, pattern: string): Promise<string[]> {
  const { fleet, context } = links.sync
  const { store, known, admitted } = context
  const wasRestored = store.beganEmpty === false
  const unconfirmed = wasRestored ? (await links.inquire())() : []
  const ahead = fleet.reports
    .filter(({ findings }) => findings?.some(({ kind }) => kind === 'leader-lacks'))
    .map(({ id }) => id)
  return known.all
    .filter(({ nodeId, keys, forgotten, follows }) => {
      const shared = keys.filter((key) => intersect(key, pattern) !== undefined)
      if (forgotten || shared.length === 0) return false
      if (follows && ahead.includes(nodeId)) return true
      if (!wasRestored || (admitted.has(nodeId) && !unconfirmed.includes(nodeId))) return false
      return shared.some(
        (key) => !isOwnEpoch(store, store.acknowledged(nodeId, key)?.ownEpoch ?? ''),
      )
    })
    .map(({ nodeId }) => nodeId)
}
