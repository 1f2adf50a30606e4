import type { RecordChange, Records } from './records.ts'

/** The record with the start of the log; the interval of the first event may begin earlier. */
const START = 'start/at'

/** Events that one step of a drop deletes. */
const BATCH = 1_000

/**
 * The start of a log. It only moves forwards, and is durable before the first event below it is
 * deleted: an event that was dropped can't come back, and a drop that was cut off goes on.
 */
export class LogStart {
  readonly #records: Records
  readonly #prefix: string
  readonly #besides: (key: string, text: string) => RecordChange[]
  #key: string
  /** False while events below the start may be left on the disk. */
  #isClean = false

  /**
   * @param prefix of the records of events
   * @param besides what goes along with an event
   */
  constructor(
    records: Records,
    prefix: string,
    besides: (key: string, text: string) => RecordChange[] = () => [],
  ) {
    this.#records = records
    this.#prefix = prefix
    this.#besides = besides
    this.#key = records.get(START) ?? ''
  }

  /** The lowest key that an event can have; empty while nothing was dropped. */
  get key(): string {
    return this.#key
  }

  /** Drops all events with lower keys. @returns the number of events that were deleted */
  async moveTo(key: string): Promise<number> {
    if (key > this.#key) {
      const before = this.#key
      // Sets the start first, so that later puts are refused and earlier ones reach the disk before it.
      this.#key = key
      this.#isClean = false
      try {
        await this.#records.write([{ key: START, value: key }])
      } catch (error) {
        this.#key = before
        throw error
      }
    }
    if (this.#isClean) return 0
    const deleted = await this.#clean()
    this.#isClean = true
    return deleted
  }

  async #clean(): Promise<number> {
    const range = { from: this.#prefix, below: this.#prefix + this.#key }
    let deleted = 0
    for (;;) {
      const found = await this.#records.range({ ...range, limit: BATCH })
      if (found.length === 0) break
      const gone = found.flatMap(([key, text]): RecordChange[] => [
        { key },
        ...this.#besides(key.slice(this.#prefix.length), text),
      ])
      await this.#records.write(gone)
      deleted += found.length
    }
    if (deleted > 0) await this.#records.compact(range)
    return deleted
  }
}
