import { type KeyRange, type RecordChange, type Records, under } from '../log/records.ts'
import type { CopyState, Position } from '../peers/progress-call.ts'
import type { RecentKeys } from './recent-keys.ts'
import { progressKeys } from './unread.ts'

/** The saved progress of one consumer: its position, and the keys that it has handled from there on. */
export class Progress {
  readonly #records: Records
  readonly #keys: ReturnType<typeof progressKeys>
  readonly #recent: RecentKeys | undefined
  #position = ''
  #moving: Promise<void> | undefined
  #newest: string | undefined

  constructor(records: Records, name: string, recent?: RecentKeys) {
    this.#records = records
    this.#recent = recent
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

  /** The position on the disk; undefined before the first start. */
  get saved(): Position | undefined {
    return this.#positionBy('get')
  }

  /** Undefined unless this is one member's copy of a shared consumer's progress. */
  get copyState(): CopyState | undefined {
    return this.#records.get(this.#keys.copy) as CopyState | undefined
  }

  async setCopyState(value: CopyState | undefined): Promise<void> {
    const key = this.#keys.copy
    if (value !== this.copyState || value !== this.#records.latest(key))
      await this.#records.write([{ key, value }])
  }

  /**
   * A key at or below all events of a shared consumer that this member has seen waiting. It is no position: it only
   * makes a restart read them first.
   */
  get backlogFrom(): string | undefined {
    return this.#records.get(this.#keys.backlog)
  }

  async setBacklogFrom(value: string | undefined): Promise<void> {
    if (value !== this.backlogFrom) await this.#records.write([{ key: this.#keys.backlog, value }])
  }

  /** Loads the progress. Without a saved position, saves `from`, or the oldest handled key if that is lower. */
  async open(from: string): Promise<void> {
    const { position, handled } = this.#keys
    if (this.#records.get(position) === undefined) {
      const oldest = (await this.#firstHandled(under(handled))) ?? from
      await this.extendTo(oldest < from ? oldest : from)
    }
    await this.load()
  }

  /** Loads the progress, and saves nothing. */
  async load(): Promise<void> {
    const { position, handled } = this.#keys
    this.#position = this.#records.get(position) ?? ''
    const newest = await this.#firstHandled({ ...under(handled), reverse: true })
    // Other members may have added keys meanwhile.
    if ((newest ?? '') > (this.#newest ?? '')) this.#newest = newest
    this.#recent?.reset(this.#newest ?? '')
  }

  /**
   * Moves the start back to `from`, to correct a start that came from a wrong clock or a typo. Does nothing once the
   * position has advanced, since the handled keys below it are then forgotten.
   */
  async extendTo(from: string): Promise<void> {
    await this.adopt({ key: from, isStart: true })
  }

  /**
   * Moves to a position if it wins over the current one, and resolves to true then. Of two starts the earlier wins,
   * and of two advanced positions the later. An advanced one beats any start, so a new member's `from` skips nothing.
   */
  async adopt({ key, isStart }: Position): Promise<boolean> {
    const own = this.#positionBy('latest')
    if (own && !(isStart ? own.isStart && key < own.key : own.isStart || key > own.key)) {
      // The winner may be uncommitted, and the caller relies on it in place of pruned keys.
      await this.#moving
      return false
    }
    const changes = [
      { key: this.#keys.position, value: key },
      { key: this.#keys.start, value: isStart ? key : undefined },
    ]
    const moving = (this.#moving = this.#records.write(changes))
    try {
      await moving
      this.#position = key
    } finally {
      if (this.#moving === moving) this.#moving = undefined
    }
    return true
  }

  /** Lists handled keys in order. */
  async list(from: string, limit: number): Promise<string[]> {
    const { handled } = this.#keys
    const found = await this.#records.range({ ...under(handled), from: handled + from, limit })
    return found.map(([key]) => key.slice(handled.length))
  }

  /** Finds the highest handled key below `below`. */
  newestBelow(below: string): Promise<string | undefined> {
    const { handled } = this.#keys
    return this.#firstHandled({ from: handled, below: handled + below, reverse: true })
  }

  /** True if an event needs no handling. */
  has(key: string): boolean {
    return key < this.#position || this.isListed(key)
  }

  /** True if a key is saved as handled, and not yet pruned. */
  isListed(key: string): boolean {
    if (this.#newest === undefined || key > this.#newest) return false
    return this.#recent?.has(key) ?? this.#records.get(this.#keys.handled + key) !== undefined
  }

  /** The keys of the batch that the handler has got, or is about to get. */
  get pending(): string[] {
    const keys = JSON.parse(this.#records.get(this.#keys.pending) ?? '[]') as string[]
    // The stored record may be older than the position, and then lists keys that are handled.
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
    this.#recent?.add(keys)
  }

  /** Moves the position past the last handled key below `below`, and no further: an empty range may be a lost disk. */
  async advance(below: string): Promise<void> {
    const last = await this.newestBelow(below)
    if (last === undefined) return
    if (last >= this.#position) await this.adopt({ key: `${last}0`, isStart: false })
    await this.prune()
  }

  /** Deletes the handled keys below the position. */
  async prune(isStopped = () => false): Promise<void> {
    const { handled } = this.#keys
    const range = { from: handled, below: handled + this.#position }
    for await (const page of this.#records.pages(range)) {
      if (isStopped()) return
      await this.#records.write(page.map(([key]) => ({ key })))
    }
  }

  /** Deletes handled keys from this disk alone. Other copies may bring them back. */
  async remove(keys: readonly string[]): Promise<void> {
    if (keys.length > 0)
      await this.#records.write(keys.map((key) => ({ key: this.#keys.handled + key })))
  }

  #pendingChange(keys: readonly string[]): RecordChange {
    return { key: this.#keys.pending, value: keys.length > 0 ? JSON.stringify(keys) : undefined }
  }

  #positionBy(read: 'get' | 'latest'): Position | undefined {
    const key = this.#records[read](this.#keys.position)
    if (key === undefined) return undefined
    return { key, isStart: this.#records[read](this.#keys.start) === key }
  }

  async #firstHandled(range: KeyRange & { reverse?: boolean }): Promise<string | undefined> {
    const [record] = await this.#records.range({ ...range, limit: 1 })
    return record?.[0].slice(this.#keys.handled.length)
  }
}
