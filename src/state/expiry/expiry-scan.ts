import { type Entry, timestampOf } from '../../core/entry.ts'
import type { Retention } from '../rules/limit.ts'
import {
  type Eviction,
  expiryOf,
  type ExpiryQueue,
  MAX_EVICTIONS,
  type Visit,
} from './expiry-queue.ts'

/** The most expired entries that one scan collects. They take about 20 MB. */
const MAX_COLLECTED = 100_000

/** Finds expired entries by a full scan, and keeps only these in memory until they are evicted. */
export class ExpiryScan implements ExpiryQueue {
  soonest: bigint | undefined
  readonly #visit: Visit
  readonly #retention: Retention
  #collected: Eviction[] = []
  /** True if the last scan for expired entries hit its size limit, so that more expired entries remain. */
  #isCutOff = false

  constructor(visit: Visit, retention: Retention) {
    this.#visit = visit
    this.#retention = retention
  }

  changed(_path: string, after: Entry | undefined): void {
    this.#recordExpiry(after && expiryOf(after, this.#retention))
  }

  async due(now: bigint) {
    if (this.#collected.length === 0) await this.#scan(now)
    const evictions = this.#collected.splice(-MAX_EVICTIONS)
    const advances = this.#collected.length > 0
    return { evictions, more: advances || this.#isCutOff, advances }
  }

  async #scan(now: bigint): Promise<void> {
    const collected: Eviction[] = []
    this.soonest = undefined
    this.#isCutOff = false
    await this.#visit((entry) => {
      const expiry = expiryOf(entry, this.#retention)
      if (expiry === undefined || expiry > now) this.#recordExpiry(expiry)
      else if (collected.length === MAX_COLLECTED) this.#isCutOff = true
      else collected.push({ path: entry.path, stamp: timestampOf(entry) })
    })
    this.#collected = collected
  }

  #recordExpiry(expiry: bigint | undefined): void {
    if (expiry !== undefined && expiry <= (this.soonest ?? expiry)) this.soonest = expiry
  }
}
