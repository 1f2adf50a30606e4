/**
 * A size-bounded cache with CLOCK (second-chance) eviction, after F. J. Corbató. A sweep cycles through the items, and
 * evicts those unused since its last pass. Unlike in an LRU list, a hit costs one map lookup and reorders nothing.
 */
export class ClockCache<Value> {
  readonly #maxSize: number
  readonly #items = new Map<string, Item<Value>>()
  readonly #circle: Item<Value>[] = []
  #hand = 0
  #size = 0

  constructor(maxSize: number) {
    this.#maxSize = maxSize
  }

  get(key: string): Value | undefined {
    const item = this.#items.get(key)
    if (item === undefined) return undefined
    item.isUsed = true
    return item.value
  }

  /** Caches the value, unless it is larger than half of the cache. */
  set(key: string, value: Value, size: number): void {
    const known = this.#items.get(key)
    if (size > this.#maxSize / 2) {
      if (known !== undefined) this.#remove(known)
      return
    }
    this.#size += size - (known?.size ?? 0)
    if (known === undefined) {
      this.#makeRoom()
      const item = { key, value, size, isUsed: false, place: this.#circle.length }
      this.#circle.push(item)
      this.#items.set(key, item)
    } else {
      known.value = value
      known.size = size
      known.isUsed = true
      this.#makeRoom()
    }
  }

  delete(key: string): void {
    const item = this.#items.get(key)
    if (item !== undefined) this.#remove(item)
  }

  clear(): void {
    this.#items.clear()
    this.#circle.length = 0
    this.#hand = 0
    this.#size = 0
  }

  get count(): number {
    return this.#items.size
  }

  #makeRoom(): void {
    while (this.#size > this.#maxSize) {
      if (this.#hand >= this.#circle.length) this.#hand = 0
      const item = this.#circle[this.#hand++]!
      if (item.isUsed) item.isUsed = false
      else this.#remove(item)
    }
  }

  /** Removes an item from the cache. The last item of the eviction ring fills the freed slot. */
  #remove(item: Item<Value>): void {
    this.#items.delete(item.key)
    this.#size -= item.size
    const newest = this.#circle.pop()!
    if (newest === item) return
    this.#circle[item.place] = newest
    newest.place = item.place
  }
}

interface Item<Value> {
  readonly key: string
  value: Value
  size: number
  /** The CLOCK reference bit: true if the item was read or replaced since the last eviction sweep passed it. */
  isUsed: boolean
  place: number
}
