import type { Entry } from '../../core/entry.ts'
import type { Steps } from '../../core/turns.ts'
import type { Group } from '../commit/group.ts'
import type { Bulk } from '../entry-store.ts'
import { visible } from '../held.ts'

/** Limits on a commit's changes and overwritten characters. A larger commit is published over several ticks. */
const MAX_CHANGES = 15_000
const MAX_CHARACTERS = 32 * 1024 * 1024

/** Limit on the globs in a large commit's summary. Beyond it, paths of equal depth share one glob. */
const MAX_PATTERNS = 64

export function isBulk({ changes, loaded }: Group): boolean {
  return changes.length > MAX_CHANGES || loaded > MAX_CHARACTERS
}

/** Summarises a large commit as its written entries and globs: one glob per path depth and first segment. */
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
