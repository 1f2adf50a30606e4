import { type Entry, sizeOf } from '../../core/entry.ts'
import type { Position, PositionOrder } from '../../core/query/query.ts'
import { BTree } from '../../core/tree.ts'

/** The largest list kept in memory, in characters of paths and data. */
export const MAX_HELD_CHARACTERS = 16 * 1024 * 1024

/** The estimated memory overhead of one entry, in characters, on top of the length of its path and data. */
const ENTRY_OVERHEAD = 200

/**
 * Collects the top `limit` entries of a query. Sorts on insert, so that no long sort blocks the event loop. Beyond
 * `maxCharacters` it keeps only paths and sort keys, and the caller must read the entries again.
 */
export class Selection {
  /** True if more entries were offered than this selection's `limit` allows, so some were left out. */
  hasMore = false
  /** The results of `readList` filters, by path. They stay in memory, since they can't be read again singly. */
  readonly listed = new Map<string, Entry>()
  readonly #order: PositionOrder
  readonly #limit: number
  readonly #tree: BTree<Position, undefined>
  /** The selected entries, by sort position. They are outside the B-tree, so that its iterators hold no entry. */
  readonly #entries = new Map<Position, Entry>()
  #room: number

  constructor(order: PositionOrder, limit = Infinity, maxCharacters = Infinity) {
    this.#order = order
    this.#limit = limit
    this.#room = maxCharacters
    this.#tree = new BTree<Position, undefined>(undefined, order)
  }

  add(place: Position, entry?: Entry): void {
    const tree = this.#tree
    if (tree.size === this.#limit) {
      this.hasMore = true
      const last = tree.maxKey()!
      if (this.#order(place, last) > 0) return
      this.#room += weightOf(this.#entries.get(last))
      this.#entries.delete(last)
      tree.delete(last)
    }
    if (!tree.set(place, undefined, false) || entry === undefined || this.#room <= 0) return
    this.#entries.set(place, entry)
    this.#room -= weightOf(entry)
  }

  clear(): void {
    for (const entry of this.#entries.values()) this.#room += weightOf(entry)
    this.#entries.clear()
    this.#tree.clear()
    this.hasMore = false
  }

  get isEmpty(): boolean {
    return this.#tree.size === 0
  }

  /** The cursor for the next page: the sort position of the last selected entry. Undefined on the last page. */
  get last(): Position | undefined {
    return this.hasMore ? this.#tree.maxKey() : undefined
  }

  /** Returns the selected entries in sort order; undefined if they were too large to keep in memory. */
  entries(): Entry[] | undefined {
    if (this.#entries.size < this.#tree.size) return undefined
    return this.#tree.keysArray().map((place) => this.#entries.get(place)!)
  }

  /** Returns the paths and sort keys of the selected entries, in order. The result can be iterated only once. */
  places(): Iterable<Position> {
    return this.#tree.keys()
  }
}

function weightOf(entry: Entry | undefined): number {
  return entry === undefined ? 0 : sizeOf(entry) + ENTRY_OVERHEAD
}
