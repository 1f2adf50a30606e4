import { type KeyRange, type RecordChange, type Records, under } from '../log/records.ts'
import { progressKeys } from './unread.ts'

/** The saved progress of one consumer: its position, and the keys that it has handled from there on. */
export class Progress {
  readonly #records: Records
  readonly #keys: ReturnType<typeof progressKeys>
  #position = ''
  #newest: string | undefined

  constructor(records: Records, name: string) {
    this.#records = records
    this.#keys = progressKeys(name)
  }

  /** The first key that may still have to be handled. */
  get position(): string {
    return this.#position
  }

  /** The highest handled key; undefined if none is known. */
  get newest(): string | undefined {
    return this.#newest
  }

  /** Loads the progress. Without a saved position, saves `from`, or the oldest handled key if that is lower. */
  async open(from: string): Promise<void> {
    const { position, handled } = this.#keys
    if (this.#records.get(position) === undefined) {
      const oldest = (await this.#firstHandled(under(handled))) ?? from
      await this.#startAt(oldest < from ? oldest : from)
    }
    await this.load()
  }

  /** Loads the progress, and saves nothing. */
  async load(): Promise<void> {
    const { position, handled } = this.#keys
    this.#position = this.#records.get(position) ?? ''
    this.#newest = await this.#firstHandled({ ...under(handled), reverse: true })
  }

  /**
   * Moves the start back to `from`, to correct a start that came from a wrong clock or a typo. Does nothing once the
   * position has advanced, since the handled keys below it are then forgotten.
   */
  async extendTo(from: string): Promise<void> {
    const isAtStart = this.#records.get(this.#keys.start) === this.#position
    if (isAtStart && from < this.#position) await this.#startAt(from)
  }

  /** Finds the highest handled key below `below`. */
  newestBelow(below: string): Promise<string | undefined> {
    const { handled } = this.#keys
    return this.#firstHandled({ from: handled, below: handled + below, reverse: true })
  }

  has(key: string): boolean {
    if (this.#newest === undefined || key > this.#newest) return false
    return this.#records.get(this.#keys.handled + key) !== undefined
  }

  /** The keys of the batch that the handler has got, or is about to get. */
  get pending(): string[] {
    const keys = JSON.parse(this.#records.get(this.#keys.pending) ?? '[]') as string[]
    // An earlier release moves the position, and leaves this record as it is.
    return keys.filter((key) => key >= this.#position)
  }

  /** Saves the keys of a batch before it is handled, unless {@link add} has saved them already. */
  async begin(keys: readonly string[]): Promise<void> {
    const change = this.#pendingChange(keys)
    if (this.#records.get(change.key) !== change.value) await this.#records.write([change])
  }

  /**
   * Saves keys as handled, in one commit with `others`.
   * @param next the likely keys of the next batch, which then needs no commit to begin
   */
  async add(
    keys: readonly string[],
    others: readonly RecordChange[],
    next: readonly string[] = [],
  ): Promise<void> {
    for (const key of keys) if (key >= (this.#newest ?? '')) this.#newest = key
    const changes = keys.map((key) => ({ key: this.#keys.handled + key, value: '' }))
    await this.#records.write([...changes, ...others, this.#pendingChange(next)])
  }

  /** Moves the position past the last handled key below `below`, and no further: an empty range may be a lost disk. */
  async advance(below: string): Promise<void> {
    const { handled } = this.#keys
    const range = { from: handled, below: handled + below }
    const last = await this.newestBelow(below)
    if (last === undefined) return
    if (last >= this.#position) await this.#moveTo(`${last}0`, [{ key: this.#keys.start }])
    for await (const page of this.#records.pages(range))
      await this.#records.write(page.map(([key]) => ({ key })))
  }

  #pendingChange(keys: readonly string[]): RecordChange {
    return { key: this.#keys.pending, value: keys.length > 0 ? JSON.stringify(keys) : undefined }
  }

  #startAt(position: string): Promise<void> {
    return this.#moveTo(position, [{ key: this.#keys.start, value: position }])
  }

  async #moveTo(position: string, others: readonly RecordChange[]): Promise<void> {
    await this.#records.write([{ key: this.#keys.position, value: position }, ...others])
    this.#position = position
  }

  async #firstHandled(range: KeyRange & { reverse?: boolean }): Promise<string | undefined> {
    const [record] = await this.#records.range({ ...range, limit: 1 })
    return record?.[0].slice(this.#keys.handled.length)
  }
}
