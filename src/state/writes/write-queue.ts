/** Makes a write. It calls `pass` once no later write can overtake it. Its end passes too. */
type Task<T> = (pass: () => void) => Promise<T>

/**
 * Keeps the writes of one connection in order. Each begins once the one before it is in the store's queue, so writes
 * that are not awaited still share a commit.
 */
export class WriteQueue {
  readonly #waiting: { readonly begin: () => void; readonly isAlone: boolean }[] = []
  /** The number of writes that have begun and not ended. */
  #open = 0
  /** True while the newest of them has not passed. */
  #isHeld = false
  #isAdvancing = false

  run<T>(task: Task<T>): Promise<T> {
    const isFree = !this.#isHeld && this.#waiting.length === 0
    return isFree ? this.#begin(task) : this.#queue(task, false)
  }

  /** Runs a write that reads the store first: after all earlier ones have ended, and before any later one begins. */
  runAlone<T>(task: () => Promise<T>): Promise<T> {
    return this.#queue(() => task(), true)
  }

  #queue<T>(task: Task<T>, isAlone: boolean): Promise<T> {
    return new Promise((resolve) => {
      this.#waiting.push({ begin: () => resolve(this.#begin(task)), isAlone })
      this.#advance()
    })
  }

  async #begin<T>(task: Task<T>): Promise<T> {
    let hasPassed = false
    const pass = (): void => {
      if (!hasPassed) this.#isHeld = false
      hasPassed = true
      this.#advance()
    }
    this.#isHeld = true
    this.#open++
    try {
      return await task(pass)
    } finally {
      this.#open--
      pass()
    }
  }

  #advance(): void {
    // Most writes leave the queue synchronously. Loop instead of recursing, or a long queue would overflow the stack.
    if (this.#isAdvancing) return
    this.#isAdvancing = true
    let begun = 0
    for (const { isAlone, begin } of this.#waiting) {
      if (this.#isHeld || (isAlone && this.#open > 0)) break
      begun++
      begin()
    }
    if (begun > 0) this.#waiting.splice(0, begun)
    this.#isAdvancing = false
  }
}
