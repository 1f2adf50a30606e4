import { type Entry, sizeOf } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import type { Submit } from '../commit/queue.ts'
import type { Feed } from '../feed/feed.ts'
import type { Group } from '../commit/group.ts'
import { CHARACTERS_PER_STEP, type RangeDeletes } from './range-deletes.ts'
import type { Change, EntryStore, Writer } from '../entry-store.ts'

/** A permission check for each path of a glob delete. If it throws, nothing is deleted. */
export type AllowDelete = (path: string) => void

interface GlobDeleteParts {
  readonly feed: Pick<Feed, 'watch'>
  readonly store: Pick<EntryStore, 'visit'>
  readonly ranges: RangeDeletes
  readonly submit: Submit
}

/** Deletes all matches of a glob atomically, and returns their number. Uses a range delete if there are many. */
export async function deleteGlob(
  { feed, store, ranges, submit }: GlobDeleteParts,
  glob: string,
  allow: AllowDelete,
  by?: Writer,
): Promise<number> {
  const wasSettled = ranges.pending.length === 0
  const found = new Matches(glob, allow, ranges.deletesPerStep)
  const remove = (group: Group): number | undefined => {
    found.follow(group.changes)
    const { paths, count, refusal } = found
    if (refusal !== undefined) throw refusal.error
    if (paths !== undefined) return [...paths].filter((path) => group.delete(path, by)).length
    // Allow one range delete at a time, to bound the unwritten tombstones.
    if (!wasSettled || group.rangeDeletes.length > 0) return undefined
    const range = group.deleteRange(glob, by)
    group.afterwards(() => ranges.add(range))
    return count
  }
  const stop = feed.watch(({ changes }) => found.follow(changes))
  const scanned = store.visit(glob, (entry) => found.add(entry))
  const deleted = await scanned.then(() => submit(remove)).finally(stop)
  if (deleted !== undefined) return deleted
  await ranges.settled()
  return deleteGlob({ feed, store, ranges, submit }, glob, allow, by)
}

/** Counts the entries that a glob delete will remove, adjusting for writes made while they are scanned. */
class Matches {
  count = 0
  /** The paths to delete. Becomes undefined when the delete grows too large for a single commit. */
  paths: Set<string> | undefined = new Set()
  /** Set if a matching entry was created during this glob delete, and the caller may not delete that entry. */
  refusal: { readonly error: unknown } | undefined
  readonly #glob: string
  readonly #allow: AllowDelete
  readonly #maxPaths: number
  #characters = 0

  constructor(glob: string, allow: AllowDelete, maxPaths: number) {
    this.#glob = glob
    this.#allow = allow
    this.#maxPaths = maxPaths
  }

  add(entry: Entry): void {
    this.#allow(entry.path)
    this.count++
    this.#characters += sizeOf(entry)
    const size = this.paths?.add(entry.path).size ?? 0
    if (size > this.#maxPaths || this.#characters > CHARACTERS_PER_STEP) this.paths = undefined
  }

  follow(changes: readonly Change[]): void {
    for (const { entry, before, after } of changes) {
      if (!matches(this.#glob, entry.path)) continue
      if (before && !after) {
        this.count--
        this.paths?.delete(entry.path)
      }
      try {
        if (!before && after) this.add(after)
      } catch (error) {
        this.refusal = { error }
      }
    }
  }
}
