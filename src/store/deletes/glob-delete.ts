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
  readonly pages: {
    visit(glob: string, visitor: (entry: Entry) => void): Promise<void>
  }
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
  for (;;) {
    const isSettled = ranges.pending.length === 0
    const found = new Matches(glob, allow, ranges.deletesPerStep)
    const stop = feed.watch(({ changes }) => changes.forEach((change) => found.change(change)))
    try {
      await pages.visit(glob, ({ path }) => found.add(path))
      const deleted = await submit((group) => {
        group.changes.forEach((change) => found.change(change))
        const { paths, count } = found.allowed()
        if (paths !== undefined) return deleteEach(group, paths, by)
        // One at a time, so that the tombstones that are still to be written have a bound.
        if (!isSettled || group.rangeDeletes.length > 0) return undefined
        const range = group.deleteRange(glob, by)
        group.afterwards(() => ranges.add(range))
        return count
      })
      if (deleted !== undefined) return deleted
    } finally {
      stop()
    }
    await ranges.settled()
  }
}

function deleteEach(group: Group, paths: Iterable<string>, by: Writer | undefined): number {
  let deleted = 0
  for (const path of paths) if (group.write({ path, by, decide: () => null }).changed) deleted++
  return deleted
}

/** Counts the matches of a glob, and follows writes during the count. */
class Matches {
  readonly #glob: string
  readonly #allow: AllowDelete
  readonly #maxPaths: number
  #count = 0
  /** The matching paths; undefined once their number exceeds the limit. */
  #paths: Set<string> | undefined = new Set()
  #refusal: { readonly error: unknown } | undefined

  constructor(glob: string, allow: AllowDelete, maxPaths: number) {
    this.#glob = glob
    this.#allow = allow
    this.#maxPaths = maxPaths
  }

  add(path: string): void {
    this.#allow(path)
    this.#count++
    this.#paths?.add(path)
    if (this.#paths !== undefined && this.#paths.size > this.#maxPaths) this.#paths = undefined
  }

  change({ entry: { path }, before, after }: Change): void {
    const more = Number(after !== undefined) - Number(before !== undefined)
    if (more === 0 || !matches(this.#glob, path)) return
    if (more < 0) {
      this.#count--
      this.#paths?.delete(path)
      return
    }
    try {
      this.add(path)
    } catch (error) {
      this.#refusal = { error }
    }
  }

  /** @throws the refusal of a path that was written during the count */
  allowed() {
    if (this.#refusal !== undefined) throw this.#refusal.error
    return { paths: this.#paths, count: this.#count }
  }
}
