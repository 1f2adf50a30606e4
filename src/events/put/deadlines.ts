import type { CancelTimer, Env } from '../../core/env.ts'

export class Deadline<Item> {
  readonly item: Item
  readonly dueMs: number
  before: Deadline<Item> | undefined
  after: Deadline<Item> | undefined
  isWaiting = true

  constructor(item: Item, dueMs: number, before: Deadline<Item> | undefined) {
    this.item = item
    this.dueMs = dueMs
    this.before = before
  }
}

/**
 * A queue of timeouts that all have the same duration and share one timer. It is a linked list, because updating a hash
 * map for each put proved too slow.
 */
export class Deadlines<Item> {
  readonly #env: Env
  readonly #delayMs: number
  readonly #expire: (item: Item) => void
  #first: Deadline<Item> | undefined
  #last: Deadline<Item> | undefined
  #size = 0
  #cancel: CancelTimer | undefined

  constructor(env: Env, delayMs: number, expire: (item: Item) => void) {
    this.#env = env
    this.#delayMs = delayMs
    this.#expire = expire
  }

  get size(): number {
    return this.#size
  }

  get items(): Item[] {
    const items: Item[] = []
    for (let next = this.#first; next; next = next.after) items.push(next.item)
    return items
  }

  /** Starts the timeout of an item. Cancel it with {@link end}. */
  add(item: Item, nowMs: number): Deadline<Item> {
    const deadline = new Deadline(item, nowMs + this.#delayMs, this.#last)
    if (this.#last) this.#last.after = deadline
    else this.#first = deadline
    this.#last = deadline
    this.#size++
    this.#cancel ??= this.#env.setTimer(this.#delayMs, this.#wake)
    return deadline
  }

  /** Cancels a timeout, unless it has expired already. */
  end(deadline: Deadline<Item>): void {
    if (!deadline.isWaiting) return
    const { before, after } = deadline
    if (before) before.after = after
    else this.#first = after
    if (after) after.before = before
    else this.#last = before
    this.#size--
    deadline.isWaiting = false
    // Unlinks the neighbours, so that they can be garbage-collected.
    deadline.before = deadline.after = undefined
  }

  close(): void {
    while (this.#first) this.end(this.#first)
    this.#cancel?.()
    this.#cancel = undefined
  }

  readonly #wake = () => {
    this.#cancel = undefined
    const nowMs = this.#env.monotonicMs()
    const expired: Item[] = []
    while (this.#first && this.#first.dueMs <= nowMs) {
      expired.push(this.#first.item)
      this.end(this.#first)
    }
    if (this.#first) this.#cancel = this.#env.setTimer(this.#first.dueMs - nowMs, this.#wake)
    for (const item of expired) this.#expire(item)
  }
}
