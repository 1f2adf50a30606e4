import type { CancelTimer, Env } from '../../core/env.ts'
import type { Group } from '../commit/group.ts'
import { prefixRange, rangeDeleteKey } from '../layout.ts'
import type { StoreEngine } from '../store-engine.ts'
import { deletedBy, type RangeDelete, unpackRangeDelete } from '../range-delete.ts'

/** Maximum tombstones that a glob delete writes per commit, so that other writes are barely delayed. */
export const DELETES_PER_STEP = 500

/** Wait before the work goes on after a write has failed. */
const RETRY_MS = 1000

/** The parts of the store that range deletes use. */
export interface RangeDeletesParts {
  readonly env: Env
  readonly engine: Pick<StoreEngine, 'scan' | 'walk'>
  submit<T>(run: (group: Group) => T): Promise<T>
  /** The number of tombstones written per commit. */
  readonly deletesPerStep: number
}

/**
 * Range deletes with unwritten tombstones. Readers skip covered entries, and a write there first adds the tombstone.
 *
 * After: range tombstones, as RocksDB (DeleteRange) and Apache Cassandra have them.
 */
export class RangeDeletes {
  readonly #parts: RangeDeletesParts
  /** Unfinished range deletes, oldest first. Copy-on-write, so a reader can keep the array as a snapshot. */
  #pending: readonly RangeDelete[] = []
  #working: Promise<void> | undefined
  #cancelRetry: CancelTimer | undefined
  #isClosed = false
  #waiters: (() => void)[] = []

  constructor(parts: RangeDeletesParts) {
    this.#parts = parts
  }

  get pending(): readonly RangeDelete[] {
    return this.#pending
  }

  /** Loads the pending range deletes of an earlier run. */
  async load(): Promise<void> {
    for await (const chunk of this.#parts.engine.scan(prefixRange('r'))) {
      this.#pending = [...this.#pending, ...chunk.map(([, value]) => unpackRangeDelete(value))]
    }
  }

  resume(): void {
    this.#work()
  }

  /** Starts writing the tombstones of a committed range delete. */
  add(made: RangeDelete): void {
    this.#pending = [...this.#pending, made]
    this.#work()
  }

  /** Resolves once all pending tombstones are written. */
  settled(): Promise<void> {
    if (this.#pending.length === 0 || this.#isClosed) return Promise.resolve()
    return new Promise((resolve) => this.#waiters.push(resolve))
  }

  /** Writes the tombstone of one path now. */
  settle(path: string): Promise<void> {
    return this.#parts.submit((group) => void group.held(path))
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRetry?.()
    this.#wakeWaiters()
  }

  #work(): void {
    if (this.#working !== undefined || this.#isClosed) return
    this.#working = this.#writeAll().then(
      () => (this.#working = undefined),
      () => {
        this.#working = undefined
        if (this.#isClosed) return
        this.#cancelRetry?.()
        this.#cancelRetry = this.#parts.env.setTimer(RETRY_MS, () => this.#work())
      },
    )
  }

  async #writeAll(): Promise<void> {
    for (let next = this.#pending[0]; next !== undefined; next = this.#pending[0]) {
      await this.#writeTombstones(next)
      const done = next
      await this.#parts.submit((group) => {
        group.keep({ key: rangeDeleteKey(done.stamp) })
        group.afterwards(() => (this.#pending = this.#pending.filter((each) => each !== done)))
      })
    }
    this.#wakeWaiters()
  }

  async #writeTombstones(range: RangeDelete): Promise<void> {
    const { engine, deletesPerStep } = this.#parts
    let paths: string[] = []
    const write = async (): Promise<void> => {
      const due = paths
      paths = []
      // Reading a covered path in a group writes its tombstone.
      await this.#parts.submit((group) => due.forEach((path) => group.held(path)))
    }
    for await (const chunk of engine.walk({ by: 'path', pattern: range.pattern })) {
      for (const held of chunk) {
        if (deletedBy(held, [range]) === undefined) continue
        paths.push(held.entry.path)
        if (paths.length === deletesPerStep) await write()
      }
      if (this.#isClosed) return
    }
    if (paths.length > 0) await write()
  }

  #wakeWaiters(): void {
    for (const tell of this.#waiters.splice(0)) tell()
  }
}
