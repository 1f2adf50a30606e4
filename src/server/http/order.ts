/**
 * Orders one client's writes. Writes to the same path run in arrival order. A write to a glob runs alone, after all
 * earlier writes. Writes to different paths run concurrently and share an fsync.
 */
export class WriteOrder {
  readonly #storeKeepsOrder: boolean
  /** The number of unfinished writes that went straight to the store. A write to several paths waits for them. */
  #open = 0
  #noneOpen: () => void = () => undefined
  /** The last pending write to each path. */
  readonly #last = new Map<string, Promise<unknown>>()
  /** The last pending write that affects several paths, such as a glob delete. Later writes wait for it. */
  #barrier: Promise<unknown> | undefined

  /** @param storeKeepsOrder true if the store applies writes in call order, so no write has to await another */
  constructor(storeKeepsOrder = false) {
    this.#storeKeepsOrder = storeKeepsOrder
  }

  /**
   * Runs a write after all earlier writes to the same path.
   * @param isHandedOver true if the callback `write` submits its data to the store synchronously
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

  /** Runs a multi-path write after all earlier writes have finished. Later writes wait for it. */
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

  /** Waits until all writes that bypassed this queue and went straight to the store have finished. */
  #allFinished(): Promise<void> {
    if (this.#open === 0) return Promise.resolve()
    return new Promise((resolve) => (this.#noneOpen = resolve))
  }
}
