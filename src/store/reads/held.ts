import { type Entry, sizeOf } from '../../core/entry.ts'
import { ClockCache } from './cache.ts'
import type { ClosableEngine } from '../disk/closable.ts'
import type { Group } from '../commit/group.ts'
import { type Held, visible } from '../held.ts'
import { deletedBy } from '../range-delete.ts'
import type { RangeDeletes } from '../deletes/range-deletes.ts'

/** The most characters of paths and data that the cache holds, by default. */
const DEFAULT_CHARACTERS = 32 * 1024 * 1024

/** The size of a record in the cache besides its path and data. */
const OVERHEAD = 200

/** A commit with at least this many records counts as a bulk load, and its new records are not cached. */
const COPY_RECORDS = 512

/** Reads committed records by path, through a cache. */
export class HeldRecords {
  readonly #engine: ClosableEngine
  readonly #ranges: RangeDeletes
  readonly #cache: ClockCache<Held>

  constructor(engine: ClosableEngine, ranges: RangeDeletes, characters = DEFAULT_CHARACTERS) {
    this.#engine = engine
    this.#ranges = ranges
    this.#cache = new ClockCache(characters)
  }

  /** The stored record, ignoring pending range deletes. */
  get(path: string): Held | undefined {
    this.#engine.assertOpen()
    const cached = this.#cache.get(path)
    if (cached !== undefined) return cached
    const held = this.#engine.held(path)
    if (held !== undefined) this.#keep(path, held)
    return held
  }

  visible(path: string): Entry | undefined {
    return this.isDeleted(path) ? undefined : visible(this.get(path))
  }

  /** True if a pending range delete covers the path, whose tombstone is not written yet. */
  isDeleted(path: string): boolean {
    const { pending } = this.#ranges
    return pending.length > 0 && deletedBy(this.get(path), pending) !== undefined
  }

  /** The record after a pending range delete has written its tombstone. */
  async settled(path: string): Promise<Held | undefined> {
    if (this.isDeleted(path)) await this.#ranges.settle(path)
    return this.get(path)
  }

  follow(group: Pick<Group, 'records' | 'collected' | 'replaced'>): void {
    const { records, collected } = group
    const isCopy = records.size >= COPY_RECORDS
    for (const [path, held] of records) {
      if (!isCopy || group.replaced(path) !== undefined) this.#keep(path, held)
    }
    for (const path of collected.keys()) this.#cache.delete(path)
  }

  /** Empties the cache after a loss. */
  forget(): void {
    this.#cache.clear()
  }

  #keep(path: string, held: Held): void {
    this.#cache.set(path, held, sizeOf(held.entry) + OVERHEAD)
  }
}
