import type { Entry } from '../entry.ts'
import { talliesIn } from './encoding/pages.ts'
import { versionIn } from './entries.ts'
import { dotted, namesOf } from './rule/tree.ts'
import { lastWrite, newestOf, type Stamped } from './rule/writes.ts'

// Answers questions about the members of an entry, for history and status.

/** Returns the last write of an entry; with a name, the last one that has set that top-level member or a part of it. */
export function lastWriteIn(entry: Entry, name?: string): Stamped {
  const version = versionIn(entry)
  if (name === undefined) return lastWrite(version)
  const within = [...version.members].filter(([key]) => namesOf(key)[0] === name)
  return newestOf(within.map(([, { assignment }]) => assignment)) ?? version.whole
}

/** Names the counts that may lack an addition, or have one twice. */
export function doubtfulCounts(entry: Entry): string[] {
  const { members, pages } = versionIn(entry)
  const inexact = new Set(talliesIn(pages).flatMap((each) => (each.isInexact ? each.member : [])))
  return [...members].flatMap(([key, { doubted }]) =>
    doubted || inexact.has(key) ? dotted(key) : [],
  )
}
