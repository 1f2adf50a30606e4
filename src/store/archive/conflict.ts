import { type Entry, stampOf } from '../../core/entry.ts'
import { lossOf, ownLossOf } from '../../core/members/loss.ts'
import { type Held, JOINED } from '../held.ts'
import type { StoredConflict } from '../store.ts'

/**
 * Finds conflicts between an incoming version and a locally written version. An ordinary overwrite is no conflict.
 * @param winner the result of merging the two versions: one of them, or a combination
 * @param nodeId this node's id. If set, this node's changes are also checked for loss when the stored version came from
 * a peer.
 */
export function conflictsOf(
  offered: Entry,
  held: Held,
  winner: Entry,
  nodeId?: string,
): StoredConflict[] {
  const { entry, seq, from } = held
  const members = nodeId === undefined ? undefined : ownLossOf(nodeId, entry, winner)
  if (members !== undefined) return [{ winner, loser: entry, seq, members, isCertain: true }]
  if (from !== '' && from !== JOINED) return []
  if (stampOf(offered) === stampOf(entry) && offered.origin === entry.origin) return []
  return [entry, offered].flatMap((loser) => {
    const loss = lossOf(loser, winner)
    return loss === undefined ? [] : [{ winner, loser, seq, ...loss }]
  })
}
