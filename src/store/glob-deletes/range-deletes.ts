import { sizeOf } from '../../core/entry.ts'
import type { CancelTimer, Env } from '../../core/env.ts'
import type { Submit } from '../commit/queue.ts'
import { KIND, rangeDeleteKey, recordsAt } from '../layout.ts'
import type { StoreEngine } from '../store-engine.ts'
import { deletedBy, type RangeDelete, unpackRangeDelete } from '../range-delete.ts'

/** Maximum tombstones that a glob delete writes per commit, so that other writes are barely delayed. */
const DELETES_PER_STEP = 500

/** The most characters of entries that a glob delete removes per commit, since it loads each for listeners. */
export const CHARACTERS_PER_STEP = 4 * 1024 * 1024

const RETRY_MS = 1000

/**
 * Tracks deletes of whole globs whose per-entry tombstones are not all written yet. Readers skip the entries that they
 * cover. A write to such an entry first adds the entry's tombstone.
 *
 * After: range tombstones, as RocksDB (DeleteRange) and Apache Cassandra have them.
 */
export class RangeDeletes {
  readonly deletesPerStep: number
  readonly #env: Env
  readonly #engine: StoreEngine
  readonly #submit: Submit
  /** Unfinished range deletes, oldest first. Copy-on-write, so a reader can keep the array as a snapshot. */
  #pending: readonly RangeDelete[] = []
  #working: Promise<void> | undefined
  #cancelRetry: CancelTimer | undefined
  #isClosed = false
  #waiters: ((isWritten: boolean) => void)[] = []

  constructor(env: Env, engine: StoreEngine, submit: Submit, deletesPerStep = DELETES_PER_STEP) {
    this.#env = env
    this.#engine = engine
    this.#submit = submit
    this.deletesPerStep = deletesPerStep
  }

  get pending(): readonly RangeDelete[] {
    return this.#pending
  }

  async load(): Promise<void> {
    const items = await recordsAt(this.#engine, KIND.rangeDelete)
    this.#pending = items.map(([, value]) => unpackRangeDelete(value))
  }

  /** Starts writing the tombstones of a committed range delete. */
  add(...made: RangeDelete[]): void {
    this.#pending = [...this.#pending, ...made]
    this.resume()
  }

  /** Forgets the range delete with this storage key, if there is one. Its tombstones are all written. */
  end(key: string): void {
    this.#pending = this.#pending.filter(({ stamp }) => rangeDeleteKey(stamp) !== key)
    this.#wakeWaiters()
  }

  /**
   * Waits until the tombstones of the given range deletes are written, by default those of all.
   * @returns false if the store closed first, or if the disk failed during a wait for `ranges`
   */
  async settled(ranges?: ReadonlySet<RangeDelete>): Promise<boolean> {
    while (this.#pending.some((range) => ranges?.has(range) ?? true)) {
      if (this.#isClosed) return false
      const isWritten = await new Promise<boolean>((resolve) => this.#waiters.push(resolve))
      if (!isWritten && ranges) return false
    }
    return true
  }

  /** Writes a path's tombstone at once if a pending range delete covers the path. */
  settle(path: string): Promise<void> {
    return this.#submit((group) => void group.held(path))
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRetry?.()
    this.#wakeWaiters()
  }

  resume(): void {
    if (this.#working !== undefined || this.#isClosed || this.#pending.length === 0) return
    this.#working = this.#writeAll().then(
      () => {
        this.#working = undefined
        this.resume()
      },
      () => {
        this.#working = undefined
        this.#wakeWaiters(false)
        if (this.#isClosed) return
        this.#cancelRetry?.()
        this.#cancelRetry = this.#env.setTimer(RETRY_MS, () => this.resume())
      },
    )
  }

  async #writeAll(): Promise<void> {
    while (this.#pending.length > 0) {
      const range = this.#pending[0]!
      await this.#writeTombstones(range)
      await this.#submit((group) => {
        group.keep({ key: rangeDeleteKey(range.stamp) })
        group.afterwards(() => this.end(rangeDeleteKey(range.stamp)))
      })
    }
  }

  async #writeTombstones(range: RangeDelete): Promise<void> {
    const paths: string[] = []
    let characters = 0
    const write = async (): Promise<void> => {
      const due = paths.splice(0)
      characters = 0
      // Reading a covered path in a group writes its tombstone.
      await this.#submit((group) => due.forEach((path) => group.held(path)))
      // Yield between commits, since an in-memory store commits without returning to the event loop.
      await this.#env.nextSlice?.(false)
    }
    for await (const chunk of this.#engine.walk({ by: 'path', pattern: range.pattern })) {
      for (const stored of chunk) {
        if (deletedBy(stored, [range]) === undefined) continue
        paths.push(stored.entry.path)
        characters += sizeOf(stored.entry)
        if (paths.length === this.deletesPerStep || characters > CHARACTERS_PER_STEP) await write()
      }
      if (this.#isClosed) return
    }
    if (paths.length > 0) await write()
  }

  #wakeWaiters(isWritten = true): void {
    for (const wake of this.#waiters.splice(0)) wake(isWritten)
  }
}
