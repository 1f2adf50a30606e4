import type { Entry } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import type { Turns } from '../../core/turns.ts'
import type { Changes, Contents } from './contents.ts'
import { looksLike } from '../rules/filters.ts'
import type { ReadFilter } from '../rules/read-filter.ts'
import { newestFirst } from '../reads/timeline.ts'

/** Applies the read filters to a view's contents. */
export class FilteredContents implements Contents {
  readonly #reader: ReadFilter
  readonly #inner: Contents
  /** The entries before and after filtering; kept only for filters that compare entries. */
  readonly #stored = new Map<string, Entry>()
  #shown = new Map<string, Entry>()

  /** @param make builds the inner contents from the filtered entries */
  constructor(
    reader: ReadFilter,
    entries: readonly Entry[],
    make: (shown: readonly Entry[]) => Contents,
  ) {
    this.#reader = reader
    const shown = reader.all([...entries].sort(newestFirst))
    this.#inner = make(shown)
    if (!reader.comparesEntries) return
    for (const entry of entries) this.#stored.set(entry.path, entry)
    this.#shown = byPath(shown)
  }

  get characters(): number {
    return this.#inner.characters
  }

  apply(changes: Changes): string[] | undefined {
    const shown = this.#reader.comparesEntries ? this.#compared(changes) : this.#each(changes)
    return shown.size === 0 ? [] : this.#inner.apply(shown)
  }

  delete(glob: string): boolean {
    if (!this.#reader.comparesEntries) return this.#inner.delete(glob)
    const gone = [...this.#stored.keys()].filter((path) => matches(glob, path))
    return this.apply(new Map(gone.map((path) => [path, undefined])))?.length !== 0
  }

  json(): string {
    return this.#inner.json()
  }

  jsonInTurns(turns: Turns): Promise<string[]> {
    return this.#inner.jsonInTurns(turns)
  }

  #each(changes: Changes): Changes {
    const shown = new Map<string, Entry | undefined>()
    for (const [path, after] of changes) shown.set(path, after && this.#reader.one(after))
    return shown
  }

  /** One change may show or hide other entries, too. */
  #compared(changes: Changes): Changes {
    for (const [path, after] of changes) {
      if (after === undefined) this.#stored.delete(path)
      else this.#stored.set(path, after)
    }
    const now = byPath(this.#reader.all([...this.#stored.values()].sort(newestFirst)))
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
