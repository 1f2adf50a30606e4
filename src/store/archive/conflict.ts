import { type Entry, stampOf } from '../../core/entry.ts'
import { lossOf, ownLossOf } from '../../core/members/loss.ts'
import { type Held, JOINED } from '../held.ts'
import type { StoredConflict } from '../store.ts'

/**
 * Finds write conflicts between a peer's version of an entry (`offered`) and the stored version (`held`). An ordinary
 * overwrite is not a conflict. By default, only a locally written stored version is checked.
 * @param winner the result of merging the two versions: one of them, or a combination
 * @param nodeId this node's id. A stored version that came from a peer can include changes made on this node. Pass the
 * id to also report a conflict if the merge discards those changes.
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
