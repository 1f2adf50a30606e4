import type { Entry } from '../../core/entry.ts'
import { BTree } from '../../core/tree.ts'
import type { Due, ExpiryQueue, Removal } from './expiry-queue.ts'
import { endOfAge, keepsOldest, type Limit, MAX_REMOVED_PER_STEP } from './limit.ts'
import type { Visit } from './expiry-scan.ts'

/** An entry's sort key: its time of creation, then its path. */
interface Rank {
  readonly path: string
  readonly created: bigint
}

/**
 * Tracks the entries of a count limit in creation order. It scans the store once and then follows changes, so an
 * eviction needs no scan. It keeps the path and time of each entry in memory.
 */
export class CreationQueue implements ExpiryQueue {
  readonly #visit: Visit
  readonly #limit: Limit
  /** Oldest first. */
  readonly #ranks = new BTree<Rank, undefined>(undefined, oldestFirst)
  readonly #created = new Map<string, bigint>()
  #filled = false
  /** Changes made during the initial scan; otherwise undefined. */
  #bufferedChanges: Map<string, Entry | undefined> | undefined

  constructor(visit: Visit, limit: Limit) {
    this.#visit = visit
    this.#limit = limit
  }

  get size(): number {
    return this.#created.size
  }

  get soonest(): bigint | undefined {
    const { maxAgeMs } = this.#limit
    const oldest = this.#ranks.minKey()
    if (maxAgeMs === undefined || oldest === undefined) return undefined
    return endOfAge(oldest.created, maxAgeMs)
  }

  changed(path: string, after: Entry | undefined): void {
    if (this.#bufferedChanges !== undefined) this.#bufferedChanges.set(path, after)
    else if (this.#filled) this.#track(path, after?.created)
  }

  removed({ path, isChosen }: Removal): void {
    const created = this.#created.get(path)
    // The entry may have been created again since the eviction.
    if (created !== undefined && isChosen({ created } as Entry)) this.#track(path, undefined)
  }

  async at(now: bigint, count: number): Promise<Due> {
    if (!this.#filled) await this.#fill()
    const expired = this.#expired(now)
    const excess = Math.max(0, this.size - expired.length - count)
    const surplus = this.#beyondCount(expired.length, Math.min(excess, MAX_REMOVED_PER_STEP))
    const more = excess > surplus.length || expired.length === MAX_REMOVED_PER_STEP
    return { removals: [...expired, ...surplus].map(removalOf), more }
  }

  async #fill(): Promise<void> {
    const early = (this.#bufferedChanges = new Map<string, Entry | undefined>())
    try {
      await this.#visit(({ path, created }) => this.#track(path, created))
      for (const [path, after] of early) this.#track(path, after?.created)
      this.#filled = true
    } finally {
      this.#bufferedChanges = undefined
    }
  }

  #track(path: string, created: bigint | undefined): void {
    const before = this.#created.get(path)
    if (before === created) return
    if (before !== undefined) this.#ranks.delete({ path, created: before })
    if (created === undefined) {
      this.#created.delete(path)
      return
    }
    this.#created.set(path, created)
    this.#ranks.set({ path, created }, undefined)
  }

  #expired(now: bigint): Rank[] {
    const { maxAgeMs } = this.#limit
    const expired: Rank[] = []
    if (maxAgeMs === undefined) return expired
    for (const rank of this.#ranks.keys()) {
      if (expired.length === MAX_REMOVED_PER_STEP || endOfAge(rank.created, maxAgeMs) > now) break
      expired.push(rank)
    }
    return expired
  }

  /** The entries to evict for the count limit, besides the expired ones. */
  #beyondCount(expired: number, most: number): Rank[] {
    if (most === 0) return []
    if (!keepsOldest(this.#limit)) return take(this.#ranks.keys(), expired, most)
    return take(keysOf(this.#ranks.entriesReversed()), 0, most)
  }
}

function removalOf({ path, created }: Rank): Removal {
  return { path, isChosen: (held) => held.created === created }
}

function oldestFirst(a: Rank, b: Rank): number {
  if (a.created !== b.created) return a.created < b.created ? -1 : 1
  return a.path < b.path ? -1 : a.path > b.path ? 1 : 0
}

function take(ranks: Iterable<Rank>, from: number, most: number): Rank[] {
  const taken: Rank[] = []
  let at = 0
  for (const rank of ranks) {
    if (at++ < from) continue
    taken.push(rank)
    if (taken.length === most) break
  }
  return taken
}

function* keysOf(entries: Iterable<[Rank, undefined]>): Iterable<Rank> {
  for (const [rank] of entries) yield rank
}
