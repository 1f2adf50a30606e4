import { type Entry, stampOf } from '../../core/entry.ts'
import type { Due, ExpiryQueue, Removal } from './expiry-queue.ts'
import { endOf, MAX_REMOVED_PER_STEP, type Retention } from './limit.ts'

/** Visits all entries that a retention rule applies to. */
export type Visit = (visitor: (entry: Entry) => void) => Promise<void>

/** The most expired entries that one scan collects. They take about 20 MB. */
const MAX_COLLECTED = 100_000

/** Finds expired entries by a full scan, and keeps only these in memory until they are evicted. */
export class ExpiryScan implements ExpiryQueue {
  readonly size = 0
  readonly #visit: Visit
  readonly #retention: Retention
  #soonest: bigint | undefined
  /** The evictions that are left from the last scan. */
  #collected: Removal[] = []
  /** True if the last scan found more than it collected. */
  #isCutOff = false

  constructor(visit: Visit, retention: Retention) {
    this.#visit = visit
    this.#retention = retention
  }

  get soonest(): bigint | undefined {
    return this.#soonest
  }

  changed(_path: string, after: Entry | undefined): void {
    const end = after && endOf(after, this.#retention)
    if (end !== undefined) this.#expect(end)
  }

  removed(): void {
    // `at` has handed the eviction out already.
  }

  async at(now: bigint): Promise<Due> {
    if (this.#collected.length === 0) await this.#scan(now)
    const removals = this.#collected.splice(-MAX_REMOVED_PER_STEP)
    const advances = this.#collected.length > 0
    return { removals, more: advances || this.#isCutOff, advances }
  }

  async #scan(now: bigint): Promise<void> {
    const collected: Removal[] = []
    this.#soonest = undefined
    this.#isCutOff = false
    await this.#visit((entry) => {
      const end = endOf(entry, this.#retention)
      if (end === undefined) return
      if (end > now) {
        this.#expect(end)
      } else if (collected.length < MAX_COLLECTED) {
        collected.push(removalOf(entry))
      } else {
        this.#isCutOff = true
      }
    })
    this.#collected = collected
  }

  #expect(end: bigint): void {
    if (this.#soonest === undefined || end < this.#soonest) this.#soonest = end
  }
}

/** Evicts only this version, so that a later write survives. */
function removalOf(entry: Entry): Removal {
  const stamp = stampOf(entry)
  return { path: entry.path, isChosen: (held) => stampOf(held) === stamp }
}
