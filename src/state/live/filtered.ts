import type { Entry } from '../../core/entry.ts'
import type { Steps, Turns } from '../../core/turns.ts'
import type { Changes, Contents } from './contents.ts'
import { looksLike } from '../rules/filters.ts'
import type { ReadFilter } from '../rules/read-filter.ts'
import { newestFirst } from '../reads/timeline.ts'
import { WindowDrained } from './window.ts'

/** Applies the read filters to a view's contents. */
export class FilteredContents implements Contents {
  readonly #reader: ReadFilter
  #inner!: Contents
  /** The entries before and after filtering; kept only for filters that compare entries. */
  readonly #stored = new Map<string, Entry>()
  #shown = new Map<string, Entry>()

  /** Use {@link FilteredContents.of}. */
  constructor(reader: ReadFilter) {
    this.#reader = reader
  }

  /** @param make builds the inner contents from the filtered entries */
  static *of(
    reader: ReadFilter,
    entries: readonly Entry[],
    make: (shown: readonly Entry[]) => Contents,
  ): Steps<Contents> {
    const contents = new FilteredContents(reader)
    const sorted = entries.toSorted(newestFirst)
    const shown = yield* reader.showingAll(sorted)
    contents.#inner = make(shown)
    if (!reader.comparesEntries) return contents
    for (const entry of sorted) yield void contents.#stored.set(entry.path, entry)
    contents.#shown = byPath(shown)
    return contents
  }

  get characters(): number {
    return this.#inner.characters
  }

  *filtering(changes: Changes): Steps<Changes> {
    if (this.#reader.comparesEntries) return yield* this.#comparing(changes)
    const shown = new Map<string, Entry | undefined>()
    for (const [path, after] of changes) {
      yield void shown.set(path, after && (yield* this.#reader.showing(after)))
    }
    return shown
  }

  apply(shown: Changes): string[] | undefined {
    return shown.size === 0 ? [] : this.#inner.apply(shown)
  }

  /** @throws WindowDrained under a filter that compares entries, which must see the remaining ones again */
  delete(glob: string): boolean {
    if (this.#reader.comparesEntries) throw new WindowDrained()
    return this.#inner.delete(glob)
  }

  json(): string {
    return this.#inner.json()
  }

  jsonInTurns(turns: Turns): Promise<string[]> {
    return this.#inner.jsonInTurns(turns)
  }

  /** One change may show or hide other entries, too. */
  *#comparing(changes: Changes): Steps<Changes> {
    for (const [path, after] of changes) {
      if (after === undefined) this.#stored.delete(path)
      else this.#stored.set(path, after)
    }
    const now = byPath(yield* this.#reader.showingAll([...this.#stored.values()].sort(newestFirst)))
    const differences = new Map<string, Entry | undefined>()
    for (const path of this.#shown.keys()) if (!now.has(path)) differences.set(path, undefined)
    for (const [path, entry] of now) {
      if (!looksLike(this.#shown.get(path), entry)) differences.set(path, entry)
    }
    this.#shown = now
    return differences
  }
}

function byPath(entries: readonly Entry[]): Map<string, Entry> {
  return new Map(entries.map((entry) => [entry.path, entry]))
}
