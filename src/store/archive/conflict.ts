import { type Entry, stampOf } from '../../core/entry.ts'
import { lossOf, ownLossOf } from '../../core/members/loss.ts'
import { type Held, JOINED } from '../held.ts'
import type { StoredConflict } from '../store.ts'

/**
 * Finds write conflicts between a peer's version of an entry (`offered`) and the stored version (`held`). An ordinary
 * overwrite is not a conflict. By default, only a locally written stored version is checked.
 * @param winner the result of merging the two versions: one of them, or a combination
 * @param nodeId this node's id. Pass it to also detect lost local changes inside a stored version that came from a
 * peer.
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
