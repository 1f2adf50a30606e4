import type { RecordChange, Records } from './records.ts'

const START = 'start/at'

/**
 * The retention cutoff of an event log: the key below which events are deleted. The cutoff is saved before the deletion
 * starts, so an interrupted deletion can resume after a restart.
 */
export class LogStart {
  readonly #records: Records
  readonly #prefix: string
  readonly #indexChanges: (key: string, text: string) => RecordChange[]
  #key: string
  /** True once all events older than the retention cutoff are known to be deleted from the disk. */
  #isClean = false

  /**
   * Loads the saved retention cutoff.
   * @param prefix the prefix of the storage keys of all events
   * @param indexChanges returns the changes that remove a deleted event from the indexes
   */
  constructor(
    records: Records,
    prefix: string,
    indexChanges: (key: string, text: string) => RecordChange[] = () => [],
  ) {
    this.#records = records
    this.#prefix = prefix
    this.#indexChanges = indexChanges
    this.#key = records.get(START) ?? ''
  }

  /** The retention cutoff: events with lower keys are deleted. Empty until the first deletion. */
  get key(): string {
    return this.#key
  }

  /**
   * Advances the retention cutoff to `key`, and deletes all events below it.
   * @returns the number of events deleted
   */
  async moveTo(key: string): Promise<number> {
    if (key > this.#key) {
      const before = this.#key
      // Move the cutoff in memory first, so that later puts are refused and earlier ones reach the disk before it.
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
    const deleted = await this.#deleteBelowCutoff()
    this.#isClean = true
    return deleted
  }

  async #deleteBelowCutoff(): Promise<number> {
    const range = { from: this.#prefix, below: this.#prefix + this.#key }
    let deleted = 0
    for await (const found of this.#records.pages(range)) {
      const gone = found.flatMap(([key, text]): RecordChange[] => [
        { key },
        ...this.#indexChanges(key.slice(this.#prefix.length), text),
      ])
      await this.#records.write(gone)
      deleted += found.length
    }
    if (deleted > 0) await this.#records.compact(range)
    return deleted
  }
}
