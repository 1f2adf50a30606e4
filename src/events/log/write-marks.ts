import { type Env, randomId } from '../../core/env.ts'
import { PREFIX_END } from './digests.ts'

const MAX_MARKS = 1_000

/**
 * Reports to a polling reader the lowest key written since its last poll. The digest of the current hour can't serve
 * polls, since each write voids it. Marks are kept in memory; a reader with an unknown one reads its whole range.
 */
export class WriteMarks {
  readonly #env: Env
  /** The latest marks, each with the lowest key committed between it and the next. */
  readonly #spans: { readonly mark: string; lowest: string }[] = []
  /** The last write that was recorded, since many events share one. */
  #lastWrite: { readonly done: Promise<void>; lowest: string } | undefined

  constructor(env: Env) {
    this.#env = env
  }

  /** Returns a mark for the log's current state. Call this before reading. */
  mark(): string {
    if (this.#spans.at(-1)?.lowest !== PREFIX_END) {
      this.#spans.push({ mark: randomId(this.#env), lowest: PREFIX_END })
      if (this.#spans.length > MAX_MARKS) this.#spans.shift()
    }
    return this.#spans.at(-1)!.mark
  }

  /** Returns a key below which nothing was committed since `mark`. */
  lowestSince(mark: string): string {
    let lowest = PREFIX_END
    for (const span of this.#spans.toReversed()) {
      if (span.lowest < lowest) lowest = span.lowest
      if (span.mark === mark) return lowest
    }
    return ''
  }

  /** Records the write of an event. Call it before anybody else waits for `done`. */
  written(key: string, done: Promise<void>): void {
    if (this.#lastWrite?.done === done) {
      if (key < this.#lastWrite.lowest) this.#lastWrite.lowest = key
      return
    }
    const write = (this.#lastWrite = { done, lowest: key })
    const ended = () => {
      const span = this.#spans.at(-1)
      if (span && write.lowest < span.lowest) span.lowest = write.lowest
    }
    done.then(ended, ended)
  }
}
