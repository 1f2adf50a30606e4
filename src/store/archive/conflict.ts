import { type Entry, stampOf } from '../../core/entry.ts'
import { lossOf } from '../../core/members/loss.ts'
import { versionIn } from '../../core/members/entries.ts'
import { type Held, JOINED } from '../held.ts'
import type { StoredConflict } from '../store.ts'

/**
 * The conflicts between an offered version and a held one that was made here, unless one is made of the other.
 * @param winner one of the two, or both joined
 * @param nodeId given to find the lost values of this node in a version of any source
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

/** The members that lost, if one of them was set at this node and lost to a value whose writer did not know it. */
function lostBy(nodeId: string, loser: Entry, winner: Entry): readonly string[] | undefined {
  if (loser.members === undefined) return undefined
  const members = lossOf(loser, winner)?.members
  const isOwn = (name: string): boolean => {
    const { origin, via = origin } = versionIn(loser).members.get(name)!.assignment!.author
    return via === nodeId && versionIn(winner).members.get(name)?.assignment !== undefined
  }
  return members?.some(isOwn) ? members : undefined
}
