/** The full batches that must pass before a larger one is tried again, since each failed try costs a time-out. */
const PASSES_BEFORE_GROWTH = 20

/** The most events that a receiver takes at a time. It halves when a batch was too large, and later doubles again. */
export class BatchLimit {
  /** The consumer's `batchSize` applies too, and ends the growth. */
  size = Infinity
  #passes = 0

  shrink(failedSize: number): void {
    this.size = Math.max(1, failedSize >> 1)
    this.#passes = 0
  }

  /** A smaller batch says nothing about what the receiver can take. */
  notePassed(size: number): void {
    if (size >= this.size && ++this.#passes >= PASSES_BEFORE_GROWTH) this.size *= 2
  }
}
