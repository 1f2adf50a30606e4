import type { Entry } from '../../core/entry.ts'
import type { Steps } from '../../core/turns.ts'
import type { Group } from '../commit/group.ts'
import type { Bulk } from '../entry-store.ts'
import { visible } from '../held.ts'

/** The most changes of a commit to announce in one event-loop turn. Larger commits take several turns. */
const MAX_CHANGES = 15_000
const MAX_CHARACTERS = 32 * 1024 * 1024

/** Maximum number of globs in the summary of a large commit. Beyond it, all paths of equal depth share one glob. */
const MAX_PATTERNS = 64

export function isBulk({ changes, loaded }: Group): boolean {
  return changes.length > MAX_CHANGES || loaded > MAX_CHARACTERS
}

/** Builds a summary of a large commit: the written entries, and a few globs covering every changed path. */
export function* summarizing(group: Group): Steps<Bulk> {
  const patterns = new Map<string, string[]>()
  const written: Entry[] = []
  for (const [path, held] of group.records) {
    const entry = visible(held)
    if (entry !== undefined) written.push(entry)
    const parts = path.split('/')
    const own = `${parts.length} ${parts[0]}`
    const name = patterns.has(own) || patterns.size < MAX_PATTERNS ? own : `${parts.length}`
    const known = patterns.get(name) ?? parts
    yield void patterns.set(
      name,
      known.map((part, at) => (part === parts[at] ? part : '*')),
    )
  }
  return { patterns: [...patterns.values()].map((parts) => parts.join('/')), written }
}
