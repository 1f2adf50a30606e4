/** A first-in, first-out mutex. */
export class Line {
  #last: Promise<void> = Promise.resolve()

  /** Acquires the lock, and resolves to a function that releases it. */
  async enter(): Promise<() => void> {
    const before = this.#last
    let leave!: () => void
    this.#last = new Promise((resolve) => (leave = resolve))
    await before
    return leave
  }
}
