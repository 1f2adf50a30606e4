import type { Entry } from '../../core/entry.ts'
import { EVERYTHING } from '../../core/path.ts'
import type { Group } from '../commit/group.ts'
import type { Bulk, Commit } from '../entry-store.ts'
import { visible } from '../stored-version.ts'

/** The most changes of a commit to announce in one event-loop turn. Larger commits take several turns. */
const MAX_CHANGES = 15_000
const MAX_CHARACTERS = 32 * 1024 * 1024

/** Maximum number of globs in the summary of a large commit. Beyond it, all paths of equal depth share one glob. */
const MAX_PATTERNS = 64

export function isBulk({ changes, loaded }: Group): boolean {
  return changes.length > MAX_CHANGES || loaded > MAX_CHARACTERS
}

/** Builds a summary of a large commit: the written entries, and a few globs covering every changed path. */
export function summarize({ records, collected }: Group): Bulk {
  const written: Entry[] = []
  for (const stored of records.values()) {
    const entry = visible(stored)
    if (entry !== undefined) written.push(entry)
  }
  return { patterns: covering([...records.keys(), ...collected.keys()]), written }
}

/** Describes the range deletes of a commit for its listeners. */
export function deletedIn({
  newRanges,
  spares,
}: Pick<Group, 'newRanges' | 'spares'>): Pick<Commit, 'deleted' | 'spares'> {
  const globs = newRanges.map(({ pattern }) => pattern)
  if (globs.length === 0) return {}
  return spares ? { deleted: covering(globs), spares } : { deleted: globs }
}

/** Finds a few globs that together cover all the given paths and globs. */
function covering(paths: Iterable<string>): string[] {
  const patterns = new Map<string, string[]>()
  for (const path of paths) {
    const parts = path.split('/')
    const own = `${parts.length} ${parts[0]}`
    const name = patterns.has(own) || patterns.size < MAX_PATTERNS ? own : `${parts.length}`
    const widened = (part: string, at: number) =>
      part === parts[at] ? part : [part, parts[at]].includes(EVERYTHING) ? EVERYTHING : '*'
    patterns.set(name, patterns.get(name)?.map(widened) ?? parts)
  }
  return [...patterns.values()].map((parts) => parts.join('/'))
}
