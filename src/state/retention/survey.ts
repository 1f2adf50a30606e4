import { type Entry, stampOf } from '../../core/entry.ts'
import type { Due, ExpiryQueue, Removal } from './expiry-queue.ts'
import { endOf, MAX_REMOVED_PER_STEP, type Retention } from './limit.ts'

/** Goes through all entries. */
export type Visit = (visitor: (entry: Entry) => void) => Promise<void>

/** Finds expired entries by a full scan, and keeps none in memory between scans. */
export class Survey implements ExpiryQueue {
  readonly size = 0
  readonly #visit: Visit
  readonly #retention: Retention
  #soonest: bigint | undefined

  constructor(visit: Visit, retention: Retention) {
    this.#visit = visit
    this.#retention = retention
  }

  get soonest(): bigint | undefined {
    return this.#soonest
  }

  changed(): void {
    // The next scan finds the change.
  }

  removed(): void {
    // Nothing is kept between scans.
  }

  async at(now: bigint): Promise<Due> {
    const removals: Removal[] = []
    let soonest: bigint | undefined
    let more = false
    await this.#visit((entry) => {
      const end = endOf(entry, this.#retention)
      if (end === undefined) return
      if (end > now) {
        if (soonest === undefined || end < soonest) soonest = end
      } else if (removals.length < MAX_REMOVED_PER_STEP) {
        removals.push(removalOf(entry))
      } else {
        more = true
      }
    })
    this.#soonest = soonest
    return { removals, more }
  }
}

/** Evicts only this version, and not one written since. */
function removalOf(entry: Entry): Removal {
  const stamp = stampOf(entry)
  return { path: entry.path, isMeant: (held) => stampOf(held) === stamp }
}
