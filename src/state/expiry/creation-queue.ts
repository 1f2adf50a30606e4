import { compare, type Entry } from '../../core/entry.ts'
import type { Position } from '../../core/query/query.ts'
import { BTree } from '../../core/tree.ts'
import {
  type Eviction,
  expiryByAge,
  type ExpiryQueue,
  MAX_EVICTIONS,
  type Visit,
} from './expiry-queue.ts'
import type { Limit } from '../rules/limit.ts'

/**
 * Orders entries by creation time, to evict the oldest when a glob exceeds its entry limit. Scans the store once and
 * then follows changes, so evictions need no scan. Keeps each entry's path and creation time in memory.
 */
export class CreationQueue implements ExpiryQueue {
  readonly #visit: Visit
  readonly #limit: Limit
  readonly #oldestFirst = new BTree<Position, undefined>(undefined, oldestFirst)
  readonly #createdByPath = new Map<string, bigint>()
  #isFilled = false
  #changesDuringScan: Map<string, Entry | undefined> | undefined

  constructor(visit: Visit, limit: Limit) {
    this.#visit = visit
    this.#limit = limit
  }

  get size(): number {
    return this.#createdByPath.size
  }

  get soonest(): bigint | undefined {
    const oldest = this.#oldestFirst.minKey()
    return oldest && expiryByAge(oldest, this.#limit)
  }

  changed(path: string, after: Entry | undefined): void {
    if (this.#isFilled) this.#track(path, after?.created)
    else this.#changesDuringScan?.set(path, after)
  }

  evicted({ path, created }: Eviction): void {
    // The entry may have been created again since the eviction.
    if (this.#createdByPath.get(path) === created) this.#track(path, undefined)
  }

  async due(now: bigint, count: number) {
    if (!this.#isFilled) await this.#fill()
    const expired: Position[] = []
    for (const place of this.#oldestFirst.keys()) {
      const expiry = expiryByAge(place, this.#limit)
      if (expiry === undefined || expiry > now) break
      // All expired entries must be deleted before any other is trimmed to make room.
      if (expired.push(place) === MAX_EVICTIONS) return { evictions: expired, more: true }
    }
    const excess = this.size - expired.length - count
    const surplus = this.#surplus(expired.length, Math.min(excess, MAX_EVICTIONS))
    return { evictions: [...expired, ...surplus], more: excess > surplus.length }
  }

  async #fill(): Promise<void> {
    // A scan that failed may have left entries that were deleted since.
    for (const tracked of [this.#createdByPath, this.#oldestFirst]) tracked.clear()
    const changes = (this.#changesDuringScan = new Map<string, Entry | undefined>())
    try {
      await this.#visit(({ path, created }) => this.#track(path, created))
      for (const [path, after] of changes) this.#track(path, after?.created)
      this.#isFilled = true
    } finally {
      this.#changesDuringScan = undefined
    }
  }

  #track(path: string, created: bigint | undefined): void {
    const before = this.#createdByPath.get(path)
    if (before === created) return
    if (before !== undefined) this.#oldestFirst.delete({ path, created: before })
    if (created === undefined) return void this.#createdByPath.delete(path)
    this.#createdByPath.set(path, created)
    this.#oldestFirst.set({ path, created }, undefined)
  }

  /** Picks `count` entries to trim to the limit. Skips the oldest `expired` entries, which are deleted anyway. */
  #surplus(expired: number, count: number): Position[] {
    const keepsOldest = this.#limit.keep === 'oldest'
    const surplus: Position[] = []
    let skipped = keepsOldest ? 0 : expired
    for (const [place] of this.#oldestFirst[keepsOldest ? 'entriesReversed' : 'entries']()) {
      if (surplus.length >= count) break
      if (skipped-- <= 0) surplus.push(place)
    }
    return surplus
  }
}

function oldestFirst(a: Position, b: Position): number {
  return compare(a.created, b.created) || compare(a.path, b.path)
}
