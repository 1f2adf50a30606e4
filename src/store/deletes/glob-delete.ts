import type { Entry } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import type { Feed } from '../feed/feed.ts'
import type { Group } from '../commit/group.ts'
import type { Submit } from '../commit/queue.ts'
import type { RangeDeletes } from './range-deletes.ts'
import type { Change, Writer } from '../store.ts'

/** Checks each path before anything is deleted; an error cancels the whole delete. */
export type AllowDelete = (path: string) => void

interface GlobDeleteParts {
  readonly feed: Pick<Feed, 'watch'>
  readonly pages: { visit(glob: string, visitor: (entry: Entry) => void): Promise<void> }
  readonly ranges: RangeDeletes
  readonly submit: Submit
}

/** Deletes all matches of a glob atomically, and counts them. Above `deletesPerStep` it makes a range delete. */
export async function deleteGlob(
  { feed, pages, ranges, submit }: GlobDeleteParts,
  glob: string,
  allow: AllowDelete,
  by?: Writer,
): Promise<number> {
  const wasSettled = ranges.pending.length === 0
  let count = 0
  /** The matching paths, while they fit into one commit. */
  let paths: Set<string> | undefined = new Set()
  let refusal: { readonly error: unknown } | undefined
  const add = ({ path }: Entry): void => {
    allow(path)
    count++
    if (paths !== undefined && paths.add(path).size > ranges.deletesPerStep) paths = undefined
  }
  const follow = ({ entry, before, after }: Change): void => {
    if (!matches(glob, entry.path)) return
    if (before && !after) {
      count--
      paths?.delete(entry.path)
    }
    try {
      if (!before && after) add(entry)
    } catch (error) {
      refusal = { error }
    }
  }
  const remove = (group: Group): number | undefined => {
    group.changes.forEach(follow)
    if (refusal !== undefined) throw refusal.error
    const isDeleted = (path: string) => group.write({ path, by, decide: () => null }).changed
    if (paths !== undefined) return [...paths].filter(isDeleted).length
    // Allow one range delete at a time, to bound the unwritten tombstones.
    if (!wasSettled || group.rangeDeletes.length > 0) return undefined
    const range = group.deleteRange(glob, by)
    group.afterwards(() => ranges.add(range))
    return count
  }
  const stop = feed.watch(({ changes }) => changes.forEach(follow))
  const scanned = pages.visit(glob, add)
  const deleted = await scanned.then(() => submit(remove)).finally(stop)
  if (deleted !== undefined) return deleted
  await ranges.settled()
  return deleteGlob({ feed, pages, ranges, submit }, glob, allow, by)
}
