import { type Entry, timestampOf } from '../../core/entry.ts'
import { endsWithDerivedWrite, lossOf, ownLossOf } from '../../core/merge/merge.ts'
import { type StoredVersion, JOINED } from '../stored-version.ts'
import type { StoredConflict } from '../store.ts'

/**
 * Finds the write conflicts between a peer's version (`offered`) and the stored record of the same path. Only conflicts
 * that involve a write of this node are reported.
 * @param winner the result of merging the two versions
 * @param nodeId this node's id. Pass it to also find this node's changes inside a version that came from a peer.
 */
export function conflictsOf(
  offered: Entry,
  stored: StoredVersion,
  winner: Entry,
  nodeId?: string,
): StoredConflict[] {
  const { entry, seq, from } = stored
  const members = nodeId === undefined ? undefined : ownLossOf(nodeId, entry, winner)
  if (members !== undefined) return [{ winner, loser: entry, seq, members, isCertain: true }]
  if (from !== '' && from !== JOINED) return []
  if (timestampOf(offered) === timestampOf(entry) && offered.origin === entry.origin) return []
  return [entry, offered].flatMap((loser) => {
    const loss = lossOf(loser, winner)
    const isOwnWrite = loser === entry && from === ''
    // The winner's writer may well have seen the write from which a migration has derived the loser.
    return loss === undefined || (!loss.members && !isOwnWrite && endsWithDerivedWrite(loser))
      ? []
      : [{ winner, loser, seq, ...loss }]
  })
}
