import type { Entry } from '../entry.ts'
import { isSame } from './edit.ts'
import { isMergedOrigin, versionIn } from './entries.ts'
import { compareWholes, lastWrite, valuesOf } from './version.ts'

/** The part of a version that was overwritten in a merge. */
export interface Loss {
  /** The members whose values lost; left out if the version lost as a whole. */
  readonly members?: readonly string[]
}

/**
 * Tells what `entry` lost in the merge that made `result`. Undefined if it lost nothing, or only
 * values that the later writer knew.
 */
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
  let values: ReadonlyMap<string, string> | undefined
  for (const [name, { assignment: lost }] of before.members) {
    if (lost === undefined) continue
    const won = after.members.get(name)?.assignment
    if (won !== undefined && (won.author.origin === lost.author.origin || won.knew >= lost.stamp))
      continue
    const text = won === undefined ? (values ??= valuesOf(after.whole.text)).get(name) : won.text
    if (!isSame(text, lost.text)) members.push(name)
  }
  return members.length > 0 ? { members } : undefined
}
