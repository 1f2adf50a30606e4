import type { Entry } from '../entry.ts'
import { isSame, isSettlement, sumUpTo } from './edit.ts'
import { isMergedOrigin, versionIn } from './entries.ts'
import type { Signature } from './tally.ts'
import { compareWholes, isObject, lastWrite, wholeValues } from './version.ts'
import type { Member, Version } from './version.ts'

/** Describes the data that an entry's version lost when it was merged with a concurrent write. */
export interface Loss {
  /** The JSON fields whose values were overwritten in the merge; omitted if the whole version was overwritten. */
  readonly members?: readonly string[]
}

/** Finds the values of `entry` that lost to concurrent writes in the merged `result`; undefined if none did. */
export function lossOf(entry: Entry, result: Entry): Loss | undefined {
  if (entry === result) return undefined
  if (entry.members === undefined && result.members === undefined) return {}
  const isFlatCopy = entry.members === undefined && isMergedOrigin(entry.origin)
  if (entry.data === result.data || isFlatCopy) return undefined
  const [before, after] = [versionIn(entry), versionIn(result)]
  if (compareWholes(before.whole, after.whole) !== 0) {
    const hasLaterChanges = before.members.size > 0 && lastWrite(before).stamp > after.whole.stamp
    if (!hasLaterChanges || result.data === null) return {}
  }
  const members: string[] = []
  for (const [name, { assignment: lost }] of before.members) {
    if (lost === undefined) continue
    const won = after.members.get(name)?.assignment
    if (won !== undefined && (won.author.origin === lost.author.origin || won.knew >= lost.stamp))
      continue
    const text = won === undefined ? wholeValues(after.whole).get(name) : won.text
    if (!isSame(text, lost.text, entry.data ?? '')) members.push(name)
  }
  return members.length > 0 ? { members } : undefined
}

/** Lists the members of `entry` that lost in the merged `result`; undefined if `nodeId` wrote none of them. */
export function ownLossOf(
  nodeId: string,
  entry: Entry,
  result: Entry,
): readonly string[] | undefined {
  if (entry.members === undefined || entry === result) return undefined
  const [before, after] = [versionIn(entry), versionIn(result)]
  const isOwn = ({ origin, via = origin }: Signature): boolean => via === nodeId
  const lost = lossOf(entry, result)?.members ?? []
  const isOwnValue = (name: string): boolean =>
    isOwn(before.members.get(name)!.assignment!.author) &&
    after.members.get(name)?.assignment !== undefined
  const hasOwnUpTo = ({ tallies }: Member, stamp: bigint): boolean =>
    [...tallies.values()].some(({ author, steps }) => isOwn(author) && steps[0]![0] <= stamp)
  const miscounted = Array.from(miscounts(before, after))
    .filter(([name, stamp]) => hasOwnUpTo(before.members.get(name)!, stamp))
    .map(([name]) => name)
  if (miscounted.length === 0 && !lost.some(isOwnValue)) return undefined
  return [...new Set([...lost, ...miscounted])]
}

/** Finds counters that lost increments to a concurrent overwrite. Yields [counter name, overwrite timestamp]. */
function* miscounts(before: Version, after: Version): Generator<[name: string, stamp: bigint]> {
  let carried: ReadonlyMap<string, string> | undefined
  for (const [name, { assignment, tallies }] of before.members) {
    const won = after.members.get(name)?.assignment
    if (tallies.size === 0 || (won && won.stamp === assignment?.stamp)) continue
    if (won && !isSettlement(won)) continue
    const text = won ? won.text : (carried ??= carriedOver(before, after)).get(name)
    if (text === undefined) continue
    const { stamp } = won ?? after.whole
    const sum = sumUpTo(before, name, stamp)
    if (sum !== undefined && !isSame(sum, text)) yield [name, stamp]
  }
}

/**
 * Finds the fields that a stale read-modify-write has probably written back unchanged. They have the same value in the
 * last whole-entry writes of `before` and `after`. If all fields do, the write counts as a deliberate reset, and none
 * is returned.
 */
function carriedOver(before: Version, after: Version): Map<string, string> {
  const { text } = after.whole
  if (text === null || compareWholes(before.whole, after.whole) === 0) return new Map()
  const [old, values] = [wholeValues(before.whole), wholeValues(after.whole)]
  const isKept = (name: string): boolean => isSame(old.get(name), values.get(name), text)
  const isAlike = isObject(before.whole.text) && isObject(text) && old.size === values.size
  if (isAlike && [...old.keys()].every(isKept)) return new Map()
  const carried = [...before.members.keys()].filter(isKept)
  return new Map(carried.map((name) => [name, values.get(name) ?? '0']))
}
