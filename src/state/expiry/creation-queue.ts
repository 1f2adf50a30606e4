import { compare, type Entry } from '../../core/entry.ts'
import { collectionOf, EVERYTHING } from '../../core/path.ts'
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

/** Entries by creation time, the oldest first. */
type Places = BTree<Position, undefined>

/**
 * Orders the entries of each folder by creation time, to trim a folder that exceeds the entry limit. Scans the store
 * once and then follows changes, so evictions need no scan. Keeps each entry's path and creation time in memory.
 */
export class CreationQueue implements ExpiryQueue {
  readonly #visit: Visit
  readonly #limit: Limit
  /** The length of the fixed end of the pattern, such as `/state` in a pattern for the state of each session. */
  readonly #suffixLength: number
  readonly #folders = new Map<string, Places>()
  /** The entries of all folders, if the limit has a maximum age; otherwise empty. */
  readonly #aging = createPlaces()
  readonly #createdByPath = new Map<string, bigint>()
  /** The only folders that may have more than `#checkedCount` entries. */
  readonly #grown = new Set<Places>()
  #checkedCount = Infinity
  #isFilled = false
  #changesDuringScan: Map<string, Entry | undefined> | undefined

  constructor(visit: Visit, limit: Limit, pattern = EVERYTHING) {
    this.#visit = visit
    this.#limit = limit
    this.#suffixLength = pattern.length - pattern.lastIndexOf('*') - 1
  }

  get soonest(): bigint | undefined {
    const oldest = this.#aging.minKey()
    return oldest && expiryByAge(oldest, this.#limit)
  }

  exceeds(count: number): boolean {
    return this.#foldersOver(count).size > 0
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
    for (const place of this.#aging.keys()) {
      const expiry = expiryByAge(place, this.#limit)
      if (expiry === undefined || expiry > now) break
      // All expired entries must be deleted before any other is trimmed to make room.
      if (expired.push(place) === MAX_EVICTIONS) return { evictions: expired, more: true }
    }
    const evictions = [...expired]
    for (const folder of this.#foldersOver(count)) {
      const expiredHere = expired.filter((place) => folder.has(place)).length
      for (const place of this.#surplus(folder, expiredHere, count))
        if (evictions.push(place) === MAX_EVICTIONS) return { evictions, more: true }
    }
    return { evictions, more: false }
  }

  /** Finds the folders with more than `count` entries. Looks at all folders only if `count` has fallen. */
  #foldersOver(count: number): ReadonlySet<Places> {
    if (count < this.#checkedCount)
      for (const folder of this.#folders.values()) this.#grown.add(folder)
    this.#checkedCount = count
    for (const folder of this.#grown) if (folder.size <= count) this.#grown.delete(folder)
    return this.#grown
  }

  async #fill(): Promise<void> {
    // A scan that failed may have left entries that were deleted since.
    for (const tracked of [this.#createdByPath, this.#folders, this.#aging, this.#grown])
      tracked.clear()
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
    if (before !== undefined) this.#remove({ path, created: before })
    if (created !== undefined) this.#add({ path, created })
  }

  /** The folder is that of the pattern's last `*`. A folder below that has only one matching entry. */
  #findFolder({ path }: Position): string {
    return collectionOf(path.slice(0, path.length - this.#suffixLength))
  }

  #add(place: Position): void {
    const name = this.#findFolder(place)
    const folder = this.#folders.get(name) ?? createPlaces()
    this.#folders.set(name, folder)
    folder.set(place, undefined)
    if (folder.size > this.#checkedCount) this.#grown.add(folder)
    if (this.#limit.maxAgeMs !== undefined) this.#aging.set(place, undefined)
    this.#createdByPath.set(place.path, place.created)
  }

  #remove(place: Position): void {
    const name = this.#findFolder(place)
    const folder = this.#folders.get(name)!
    folder.delete(place)
    if (folder.size === 0) this.#folders.delete(name)
    this.#aging.delete(place)
    this.#createdByPath.delete(place.path)
  }

  /** Picks the entries that trim a folder to `count`. Skips its oldest `expired` entries, which are deleted anyway. */
  *#surplus(folder: Places, expired: number, count: number): Generator<Position> {
    const keepsOldest = this.#limit.keep === 'oldest'
    let skipped = keepsOldest ? 0 : expired
    let excess = folder.size - expired - count
    for (const [place] of folder[keepsOldest ? 'entriesReversed' : 'entries']()) {
      if (skipped-- > 0) continue
      if (excess-- <= 0) return
      yield place
    }
  }
}

function createPlaces(): Places {
  return new BTree<Position, undefined>(undefined, oldestFirst)
}

function oldestFirst(a: Position, b: Position): number {
  return compare(a.created, b.created) || compare(a.path, b.path)
}
