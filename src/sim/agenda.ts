/** An item of an {@link Agenda}, with the simulated time at which it is due. */
interface Due<Item> {
  readonly timeMs: number
  readonly order: number
  /** The item; undefined once it is taken or cancelled. */
  item: Item | undefined
}

/** The future events of a simulation, by time and then by creation: a binary heap. */
export class Agenda<Item> {
  readonly #heap: Due<Item>[] = []
  #added = 0
  #size = 0

  /** The number of items that were ever added. */
  get added(): number {
    return this.#added
  }

  /** The number of items that wait. */
  get size(): number {
    return this.#size
  }

  /** Adds an item, and returns the function that cancels it. */
  add(timeMs: number, item: Item): () => void {
    const [heap, due] = [this.#heap, { timeMs, order: this.#added++, item }]
    let at = heap.length
    while (at > 0 && isBefore(due, heap[(at - 1) >> 1]!)) {
      heap[at] = heap[(at - 1) >> 1]!
      at = (at - 1) >> 1
    }
    heap[at] = due
    this.#size++
    return () => this.#clear(due)
  }

  /** Takes the first item, unless it is due after `untilMs`. */
  take(untilMs: number): { readonly timeMs: number; readonly item: Item } | undefined {
    for (let due = this.#heap[0]; due && due.timeMs <= untilMs; due = this.#heap[0]) {
      const { timeMs, item } = due
      this.#removeFirst()
      this.#clear(due)
      if (item !== undefined) return { timeMs, item }
    }
    return undefined
  }

  #clear(due: Due<Item>): void {
    if (due.item !== undefined) this.#size--
    due.item = undefined
  }

  #removeFirst(): void {
    const heap = this.#heap
    const last = heap.pop()!
    if (heap.length === 0) return
    let at = 0
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++
      if (isBefore(last, heap[child]!)) break
      heap[at] = heap[child]!
      at = child
    }
    heap[at] = last
  }
}

function isBefore(a: Due<unknown>, b: Due<unknown>): boolean {
  return a.timeMs < b.timeMs || (a.timeMs === b.timeMs && a.order < b.order)
}
