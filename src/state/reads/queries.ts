import { type Entry, sizeOf } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { assertPattern, EVERYTHING, isGlob } from '../../core/path.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import { FirstKeys } from './keys.ts'
import { MAX_HELD_CHARACTERS, Outline, type Place } from './outline.ts'
import {
  assertRange,
  isWithin,
  type KeyRange,
  type LongPage,
  orderOf,
  type Page,
  type Range,
  Selection,
  stretchOf,
} from './range.ts'
import type { Rules } from '../rules/rules.ts'
import { newestFirst } from './timeline.ts'

/** Where a piece of a long list is closed, so that others get their turn. */
const PIECE_ENTRIES = 500
const PIECE_CHARACTERS = 256 * 1024

/** Up to so many entries are read one by one, in their order; more are found sooner by going through all. */
const MAX_ONE_BY_ONE = 10_000

/** Reads a store as the filters show it. */
export class Queries {
  readonly #store: EntryStore
  readonly #rules: Rules

  constructor(store: EntryStore, rules: Rules) {
    this.#store = store
    this.#rules = rules
  }

  /** See `State.keys`. */
  async keys(glob: string, range: KeyRange): Promise<string[]> {
    if (glob !== EVERYTHING) assertPattern(glob)
    this.#rules.assertOpen(glob, 'read')
    const first = new FirstKeys(range)
    await this.#visit(glob, ({ path }) => first.add(path))
    return first.take()
  }

  /** See `State.read`. */
  one(path: string): Entry | undefined | Promise<Entry | undefined> {
    assertPattern(path)
    if (isGlob(path)) throw skerryError('PATH_INVALID', path, 'a glob names many; list it instead')
    this.#rules.assertOpen(path, 'read')
    const store = this.#store
    const waits = this.#rules.delaysReads || store.disk?.reopening !== undefined
    if (waits || store.readNow === undefined) return this.#later(path)
    return this.#shown(path, store.readNow(path))
  }

  /** See `State.listInPieces`. */
  async inPieces(glob: string, range: Range): Promise<Entry[] | AsyncGenerator<Entry[]>> {
    const isBounded = range.limit !== undefined || this.#rules.reader(glob)?.comparesEntries
    if (isBounded) return this.list(glob, range)
    await this.#begin(glob, range)
    const outline = new Outline(orderOf(range))
    await this.#visit(glob, (entry) => {
      if (isWithin(entry, range)) outline.add(entry)
    })
    return outline.entries ?? this.#fetch(glob, outline.places())
  }

  /** The entries at the places, as far as they are still there, a piece at a time. */
  async *#fetch(glob: string, places: Iterable<Place>): AsyncGenerator<Entry[]> {
    const reader = this.#rules.reader(glob)
    let piece: Entry[] = []
    let characters = 0
    for (const { path, created } of places) {
      const entry = await this.#store.read(path)
      const shown = entry && reader ? reader.one(entry) : entry
      if (shown?.created !== created) continue
      piece.push(shown)
      characters += sizeOf(shown)
      if (piece.length < PIECE_ENTRIES && characters < PIECE_CHARACTERS) continue
      yield piece
      piece = []
      characters = 0
    }
    yield piece
  }

  async #begin(glob: string, range: Range): Promise<void> {
    assertPattern(glob)
    assertRange(range)
    this.#rules.assertOpen(glob, 'read')
    if (this.#rules.delaysReads) await this.#rules.beforeRead(glob)
  }

  /** See `State.list`. */
  async list(glob: string, range: Range): Promise<Entry[]> {
    await this.#begin(glob, range)
    return this.#select(glob, range)
  }

  /** See `State.page`. */
  async page(glob: string, range: Range & { readonly limit: number }): Promise<Page> {
    await this.#begin(glob, range)
    const { limit } = range
    const entries = await this.#select(glob, { ...range, limit: limit + 1 })
    return { entries: entries.slice(0, limit), hasMore: entries.length > limit }
  }

  /** See `State.pageInPieces`. */
  async pageInPieces(glob: string, range: Range & { readonly limit: number }): Promise<LongPage> {
    await this.#begin(glob, range)
    const { limit } = range
    const asked = { ...range, limit: limit + 1 }
    const selected = (await this.#gather(glob, asked, MAX_HELD_CHARACTERS)).takeBounded()
    const places = 'places' in selected ? selected.places : selected.entries
    const last = places.length > limit ? places[limit - 1] : undefined
    places.splice(limit)
    const entries = 'places' in selected ? this.#fetch(glob, places) : selected.entries
    return { entries, last }
  }

  async #select(glob: string, range: Range): Promise<Entry[]> {
    return (await this.#gather(glob, range)).take()
  }

  async #gather(glob: string, range: Range, maxCharacters?: number): Promise<Selection> {
    const { limit = Infinity } = range
    const selection = new Selection(range, maxCharacters)
    const { creations, disk } = this.#store
    const comparesEntries = this.#rules.reader(glob)?.comparesEntries === true
    if (limit <= MAX_ONE_BY_ONE && !comparesEntries && creations?.covers(glob) === true) {
      if (disk?.reopening) await disk.reopening
      await this.#first(glob, range, selection)
    } else {
      await this.#visit(glob, (entry) => selection.add(entry))
    }
    return selection
  }

  /** The first entries of a range, of a list in the order of creation. */
  async #first(glob: string, range: Range, selection: Selection): Promise<void> {
    const reader = this.#rules.reader(glob)
    let left = range.limit!
    let moment: bigint | undefined
    for await (const entry of this.#store.creations!.entries(glob, {
      ...stretchOf(range),
      expected: left,
    })) {
      // Those of one moment come in any order, so the last one is looked at to its end.
      if (left <= 0 && entry.created !== moment) break
      const shown = reader === undefined ? entry : reader.one(entry)
      if (shown === undefined || !selection.add(shown)) continue
      moment = entry.created
      left--
    }
  }

  /** Goes through what readers of the pattern see; only filters that compare entries need all of them at once. */
  async #visit(pattern: string, visitor: (entry: Entry) => void): Promise<void> {
    const reader = this.#rules.reader(pattern)
    if (reader?.comparesEntries === true) {
      const { entries } = await this.#store.list(pattern)
      reader.all(entries.sort(newestFirst)).forEach(visitor)
      return
    }
    await this.#store.visit(pattern, (entry) => {
      const shown = reader === undefined ? entry : reader.one(entry)
      if (shown !== undefined) visitor(shown)
    })
  }

  async #later(path: string): Promise<Entry | undefined> {
    if (this.#rules.delaysReads) await this.#rules.beforeRead(path)
    return this.#shown(path, await this.#store.read(path))
  }

  /** What the filters show of an entry. */
  #shown(path: string, entry: Entry | undefined): Entry | undefined {
    if (entry === undefined) return undefined
    const reader = this.#rules.reader(path)
    return reader === undefined ? entry : reader.all([entry])[0]
  }
}
