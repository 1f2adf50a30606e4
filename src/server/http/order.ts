/**
 * Orders one client's writes. Writes to the same path apply in arrival order, and a write to a glob is a barrier. All
 * others run concurrently and share an fsync.
 */
export class WriteOrder {
  readonly #storeKeepsOrder: boolean
  /** The number of pending writes that the store itself keeps in order. A write to several paths waits for them. */
  #open = 0
  #noneOpen: () => void = () => undefined
  /** The last pending write to each path. */
  readonly #last = new Map<string, Promise<unknown>>()
  /** The last pending write to several paths. */
  #barrier: Promise<unknown> | undefined

  /** @param storeKeepsOrder true if the store applies writes in call order, so they need not await each other */
  constructor(storeKeepsOrder = false) {
    this.#storeKeepsOrder = storeKeepsOrder
  }

  /**
   * Runs a write after earlier ones to its path.
   * @param isHandedOver true if the write reaches the store within the event-loop turn in which it starts
   */
  run<T>(path: string, write: () => Promise<T>, isHandedOver: boolean): Promise<T> {
    const turn = this.#last.get(path) ?? this.#barrier
    const running = turn === undefined ? write() : turn.then(write, write)
    if (turn === undefined && isHandedOver && this.#storeKeepsOrder) {
      this.#open++
      running.then(this.#finishOne, this.#finishOne)
      return running
    }
    this.#last.set(path, running)
    const over = (): void => {
      if (this.#last.get(path) === running) this.#last.delete(path)
    }
    running.then(over, over)
    return running
  }

  /** Runs a write to several paths as a barrier. */
  runAlone<T>(write: () => Promise<T>): Promise<T> {
    const before = [this.#barrier ?? this.#allFinished(), ...this.#last.values()]
    const running = Promise.allSettled(before).then(write)
    this.#last.clear()
    const over = (): void => {
      if (this.#barrier === barrier) this.#barrier = undefined
    }
    const barrier = running.then(over, over)
    this.#barrier = barrier
    return running
  }

  readonly #finishOne = (): void => {
    if (--this.#open === 0) this.#noneOpen()
  }

  /** Resolves once the writes counted in `#open` have finished. */
  #allFinished(): Promise<void> {
    if (this.#open === 0) return Promise.resolve()
    return new Promise((resolve) => (this.#noneOpen = resolve))
  }
}
