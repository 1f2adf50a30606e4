import { type Entry, stampOf } from '../../core/entry.ts'
import { lossOf } from '../../core/members/loss.ts'
import { versionIn } from '../../core/members/entries.ts'
import { type Held, JOINED } from '../held.ts'
import type { StoredConflict } from '../store.ts'

/**
 * Finds conflicts between an incoming version and a locally written version. A version does not conflict with its own
 * successor.
 * @param winner either version, or the merge of both
 * @param nodeId if set, also finds this node's lost field values in a stored version that came from a peer
 */
export function conflictsOf(
  offered: Entry,
  held: Held,
  winner: Entry,
  nodeId?: string,
): StoredConflict[] {
  const { entry, seq, from } = held
  const members = nodeId === undefined ? undefined : lostBy(nodeId, entry, winner)
  if (members !== undefined) return [{ winner, loser: entry, seq, members, isCertain: true }]
  if (from !== '' && from !== JOINED) return []
  if (stampOf(offered) === stampOf(entry) && offered.origin === entry.origin) return []
  return [entry, offered].flatMap((loser) => {
    const loss = lossOf(loser, winner)
    return loss === undefined ? [] : [{ winner, loser, seq, ...loss }]
  })
}

/** The JSON fields that lost in a merge, provided that a value set on this node lost to a concurrent write. */
function lostBy(nodeId: string, loser: Entry, winner: Entry): readonly string[] | undefined {
  if (loser.members === undefined) return undefined
  const members = lossOf(loser, winner)?.members
  const isOwn = (name: string): boolean => {
    const author = versionIn(loser).members.get(name)!.assignment?.author
    const isLocal = (author?.via ?? author?.origin) === nodeId
    return isLocal && versionIn(winner).members.get(name)?.assignment !== undefined
  }
  return members?.some(isOwn) ? members : undefined
}
