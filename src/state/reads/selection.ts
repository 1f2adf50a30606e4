import { type Entry, sizeOf } from '../../core/entry.ts'
import type { Place, PlaceOrder } from '../../core/query/query.ts'
import { BTree } from '../../core/tree.ts'

/** Up to so many characters of paths and data a list is held whole. */
export const MAX_HELD_CHARACTERS = 16 * 1024 * 1024

/** Memory of an entry besides its path and data, in characters. */
const ENTRY_OVERHEAD = 200

/**
 * The first entries of a list. Each is sorted in as it comes, so no long sort holds up the event loop. Beyond a bound
 * on their characters only places are kept, and the reader fetches the entries by their paths.
 */
export class Selection {
  /** True if entries were left out for the limit. */
  hasMore = false
  readonly #order: PlaceOrder
  readonly #limit: number
  readonly #tree: BTree<Place, Entry | undefined>
  #room: number
  #unheld = 0

  constructor(order: PlaceOrder, limit = Infinity, maxCharacters = Infinity) {
    this.#order = order
    this.#limit = limit
    this.#room = maxCharacters
    this.#tree = new BTree<Place, Entry | undefined>(undefined, order)
  }

  add(place: Place, entry?: Entry): void {
    const tree = this.#tree
    if (tree.size === this.#limit) {
      this.hasMore = true
      const last = tree.maxKey()!
      if (this.#order(place, last) > 0) return
      this.#count(tree.get(last), -1)
      tree.delete(last)
    }
    const held = this.#room > 0 ? entry : undefined
    if (tree.set(place, held, false)) this.#count(held, 1)
  }

  /** The last place, if the list goes on behind it. */
  get last(): Place | undefined {
    return this.hasMore ? this.#tree.maxKey() : undefined
  }

  /** All entries in order; undefined if they were too much to be held. */
  entries(): Entry[] | undefined {
    return this.#unheld === 0 ? (this.#tree.valuesArray() as Entry[]) : undefined
  }

  /** The places in order. */
  places(): Place[] {
    return this.#tree.keysArray()
  }

  #count(entry: Entry | undefined, sign: 1 | -1): void {
    if (entry === undefined) this.#unheld += sign
    else this.#room -= sign * (sizeOf(entry) + ENTRY_OVERHEAD)
  }
}
