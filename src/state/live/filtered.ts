import type { Job } from '../../core/backlog.ts'
import type { Entry } from '../../core/entry.ts'
import { lengthOf, newestFirst } from '../reads/timeline.ts'
import { looksLike } from '../rules/filters.ts'
import type { ReadFilter } from '../rules/read-filter.ts'
import type { Changes } from './contents.ts'

/** Applies the user's read filters to the initial entries of a live view, and to its changes. */
export class ViewFilter {
  readonly reader: ReadFilter
  /** The length of the unfiltered entries that are kept, except those that are shown unchanged. */
  spareCharacters = 0
  /** The unfiltered entries, by path. Kept only for a filter that works on the whole list (`readList`). */
  readonly #stored = new Map<string, Entry>()
  #shown = new Map<string, Entry>()

  constructor(reader: ReadFilter) {
    this.reader = reader
  }

  *initial(entries: readonly Entry[]): Job<Entry[]> {
    const sorted = entries.toSorted(newestFirst)
    const shown = yield* this.reader.showAll(sorted)
    if (!this.reader.comparesEntries) return shown
    for (const entry of sorted) yield void this.#stored.set(entry.path, entry)
    this.#show(byPath(shown))
    return shown
  }

  /** Applies the read filters to a commit's changes. A filter of whole lists may also show or hide other entries. */
  *changes(changes: Changes): Job<Changes> {
    const { reader } = this
    const seen = new Map<string, Entry | undefined>()
    for (const [path, after] of changes) {
      if (!reader.comparesEntries) yield void seen.set(path, after && reader.show(after))
      else if (after === undefined || reader.isForeign(after)) this.#stored.delete(path)
      else this.#stored.set(path, after)
    }
    if (!reader.comparesEntries) return seen
    const now = byPath(yield* reader.showAll([...this.#stored.values()].sort(newestFirst)))
    for (const path of this.#shown.keys()) if (!now.has(path)) seen.set(path, undefined)
    for (const [path, entry] of now)
      if (!looksLike(this.#shown.get(path), entry)) seen.set(path, entry)
    this.#show(now)
    return seen
  }

  #show(shown: Map<string, Entry>): void {
    this.#shown = shown
    this.spareCharacters = 0
    for (const [path, entry] of this.#stored)
      if (shown.get(path) !== entry) this.spareCharacters += lengthOf(entry)
  }
}

function byPath(entries: readonly Entry[]): Map<string, Entry> {
  return new Map(entries.map((entry) => [entry.path, entry]))
}
