import { type Entry, sizeOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { isCollection, isGlob, matches } from '../../core/path.ts'
import type { CreationIndex, CreationRange } from '../creation-index.ts'
import { pathHash } from '../digest.ts'
import { SCAN_CHUNK } from '../engine.ts'
import { type StoredVersion, visible } from '../stored-version.ts'
import { LONG_CHARACTERS, type Walk } from '../store-engine.ts'
import { deletedBy } from '../range-delete.ts'
import type { RangeDeletes } from '../glob-deletes/range-deletes.ts'
import type { Group } from '../commit/group.ts'
import type { ClosableEngine } from '../disk/closable.ts'
import { ClockCache } from './cache.ts'
import type { HashedEntry, HashedPage, OrderedPage, OrderedReads } from '../replication.ts'
import { type FeedPage, MAX_PAGE_CHARACTERS } from '../store.ts'

/** The default limit of the cache, in characters of paths and data. It also takes at most 1/64 of the heap. */
const CACHE_CHARACTERS = 32 * 1024 * 1024

/** The fixed overhead of one cached record, in characters. It is added to the size of the path and data. */
const OVERHEAD = 200

/** A commit with this many records counts as a bulk load. Its new paths are not cached, to spare hot entries. */
const COPY_RECORDS = 512

/** A pattern with at most this many entries is repaired without the hash index, which needs a full scan to build. */
export const SMALL_KEY = 256

/** The most folders whose entries are merged by creation time. Each costs two lookups before the first entry. */
const MAX_MERGED_FOLDERS = 2000

/** A range of path hashes: `from` ≤ hash < `to`. */
interface HashRange {
  readonly from: string
  readonly to: string
}

/** Reads committed records, singly through a cache or in ranges. Hides entries of unfinished glob deletes. */
export class Reader implements OrderedReads, CreationIndex {
  readonly #engine: ClosableEngine
  readonly #env: Env
  readonly #ranges: RangeDeletes
  readonly #cache: ClockCache<StoredVersion>
  /** The long records, for as long as they stay in memory. The cache holds few of them, or none. */
  readonly #long = new Map<string, WeakRef<StoredVersion>>()

  constructor(
    engine: ClosableEngine,
    env: Env,
    ranges: RangeDeletes,
    characters = Math.min(CACHE_CHARACTERS, (engine.maxLoadedCharacters ?? Infinity) / 8),
  ) {
    this.#engine = engine
    this.#env = env
    this.#ranges = ranges
    this.#cache = new ClockCache(characters)
  }

  /** Reads the stored record at a path, even if an unfinished delete of a glob has already hidden it from readers. */
  get(path: string): StoredVersion | undefined {
    this.#engine.assertOpen()
    const cached = this.#cached(path)
    if (cached !== undefined) return cached
    const stored = this.#engine.held(path)
    if (stored !== undefined) this.#keep(stored)
    return stored
  }

  /** Returns the entry that readers see of a record, unless one of the unfinished glob deletes hides it. */
  visible(stored: StoredVersion | undefined, pending = this.#ranges.pending): Entry | undefined {
    return deletedBy(stored, pending) === undefined ? visible(stored) : undefined
  }

  /** True if the entry was deleted as part of a glob, but its own tombstone is not written yet. */
  isDeleted(path: string): boolean {
    const { pending } = this.#ranges
    return pending.length > 0 && deletedBy(this.get(path), pending) !== undefined
  }

  /** Leaves out the changes that an unfinished glob delete hides, since their tombstones follow. */
  withoutDeleted(page: FeedPage): FeedPage {
    if (this.#ranges.pending.length === 0) return page
    return { ...page, changes: page.changes.filter(({ entry }) => !this.isDeleted(entry.path)) }
  }

  /** Reads a path's record. If an unfinished glob delete matches the path, first writes the path's tombstone. */
  async settled(path: string): Promise<StoredVersion | undefined> {
    if (this.#engine.lengthOf(path) > 0) await this.#env.nextSlice?.(false)
    if (this.isDeleted(path)) await this.#ranges.settle(path)
    return this.get(path)
  }

  follow(group: Pick<Group, 'records' | 'collected' | 'replaced'>): void {
    const { records, collected } = group
    const isCopy = records.size >= COPY_RECORDS
    for (const [path, stored] of records) {
      if (!isCopy || group.replaced(path) !== undefined) this.#keep(stored)
    }
    for (const path of collected.keys())
      for (const kept of [this.#cache, this.#long]) kept.delete(path)
  }

  clearCache(): void {
    this.#cache.clear()
    this.#long.clear()
  }

  /** Reads the visible entries of a path or glob, in no particular order. */
  async *stream(pattern: string): AsyncGenerator<readonly Entry[]> {
    if (!isGlob(pattern)) {
      const entry = this.visible(this.get(pattern))
      if (entry !== undefined) yield [entry]
      return
    }
    yield* this.#visibleIn({ by: 'path', pattern, visibleOnly: true }, pattern)
  }

  covers(glob: string): boolean {
    return isCollection(glob) || (glob.endsWith('/*') && this.#collections(glob) !== undefined)
  }

  async *entries(glob: string, range: CreationRange = {}): AsyncGenerator<Entry, void> {
    // The folders are listed in the same tick as the walk begins, so both see the same snapshot.
    const walk: Walk = isCollection(glob)
      ? { by: 'creation', glob, ...range }
      : { by: 'creations', globs: this.#collections(glob, Infinity)!, ...range }
    for await (const entries of this.#visibleIn(walk, glob)) {
      for (const entry of entries) yield entry
    }
  }

  #collections(glob: string, limit = MAX_MERGED_FOLDERS): string[] | undefined {
    return this.#engine.collections?.(glob, limit)?.filter((each) => matches(glob, each))
  }

  async *#visibleIn(walk: Walk, pattern: string): AsyncGenerator<readonly Entry[]> {
    // Take the pending range deletes now, so that they match the snapshot of the scan.
    const { pending } = this.#ranges
    for await (const chunk of this.#engine.walk(walk)) {
      yield chunk
        .map((stored) => this.visible(stored, pending))
        .filter((entry): entry is Entry => entry !== undefined && matches(pattern, entry.path))
    }
  }

  async after(key: string, mark: string): Promise<OrderedPage> {
    const placed: StoredVersion[] = []
    let characters = 0
    let read = 0
    const after = mark === '' ? undefined : mark
    const walk = { by: 'path', pattern: key, after, limit: SCAN_CHUNK } as const
    for await (const chunk of this.#engine.walk(walk)) {
      for (const stored of chunk) {
        const { path } = stored.entry
        // A pending range delete sends its tombstones later, by the feed.
        if (!matches(key, path) || deletedBy(stored, this.#ranges.pending) !== undefined) continue
        placed.push(stored)
        characters += sizeOf(stored.entry)
        if (characters >= MAX_PAGE_CHARACTERS) return { placed, mark: path }
      }
      read += chunk.length
      if (read === SCAN_CHUNK) return { placed, mark: chunk.at(-1)!.entry.path }
    }
    return { placed, mark: '' }
  }

  /** Reads a page of the change feed after sequence number `seq`. `newest` is the feed's latest sequence number. */
  async changes(seq: number, newest: number, limit: number): Promise<FeedPage> {
    const changes: StoredVersion[] = []
    let characters = 0
    for await (const chunk of this.#engine.walk({ by: 'change', after: seq, limit })) {
      for (const stored of chunk) {
        changes.push(stored)
        characters += sizeOf(stored.entry)
        if (changes.length === limit || characters >= MAX_PAGE_CHARACTERS) {
          return { changes, upTo: stored.seq }
        }
      }
    }
    return { changes, upTo: newest }
  }

  /**
   * Reads a page of a key's entries in a range of path hashes. The index by hash covers the whole store, so for a key
   * that is a small part of it, reading all of the key by path is cheaper.
   * @param size the number of the key's entries; Infinity to use the index in any case
   */
  async hashed(key: string, range: HashRange, limit: number, size: number): Promise<HashedPage> {
    const { hash } = this.#env
    const byHash = () => this.#engine.walk({ by: 'hash', hash, ...range, expected: limit })
    const page = size > SMALL_KEY && (await this.#pageOf(key, byHash(), { ...range, limit, size }))
    if (page) return page
    const byPath = this.#sortedByHash(key, range)
    return (await this.#pageOf(key, byPath, { ...range, limit, size: Infinity }))!
  }

  /** Fills a page from records in hash order. Gives up after more records of other keys than this key has. */
  async #pageOf(
    key: string,
    chunks: AsyncIterable<readonly StoredVersion[]>,
    { to, limit, size }: HashRange & { readonly limit: number; readonly size: number },
  ): Promise<HashedPage | undefined> {
    const entries: HashedEntry[] = []
    let [characters, others, full] = [0, 0, false]
    for await (const chunk of chunks) {
      for (const { entry, seq, from: peer } of chunk) {
        const { path } = entry
        if (!matches(key, path)) {
          if (++others > size) return undefined
          continue
        }
        // A pending range delete sends its tombstones later, by the feed.
        if (this.isDeleted(path)) continue
        const hashed = pathHash(path, this.#env.hash)
        // Keep paths with equal hashes on one page, since the next page starts above that hash.
        const last = entries.at(-1)?.hash
        if (full && hashed !== last) return { entries, upTo: `${last!}\x7f` }
        entries.push({ hash: hashed, entry, seq, from: peer })
        characters += sizeOf(entry)
        full = entries.length >= limit || characters >= MAX_PAGE_CHARACTERS
      }
    }
    return { entries, upTo: to }
  }

  /** Sorts only paths, and reads each record again when its turn comes, since the records may be large. */
  async *#sortedByHash(key: string, { from, to }: HashRange): AsyncGenerator<StoredVersion[]> {
    const found: [hash: string, path: string][] = []
    for await (const chunk of this.#engine.walk({ by: 'path', pattern: key })) {
      for (const { entry } of chunk) {
        const hashed = pathHash(entry.path, this.#env.hash)
        if (hashed >= from && hashed < to) found.push([hashed, entry.path])
      }
    }
    for (const [, path] of found.sort(([a], [b]) => (a < b ? -1 : 1))) {
      const stored = this.#engine.held(path)
      if (stored !== undefined) yield [stored]
    }
  }

  #cached(path: string): StoredVersion | undefined {
    return this.#cache.get(path) ?? this.#long.get(path)?.deref()
  }

  #keep(stored: StoredVersion): void {
    const [{ path }, size] = [stored.entry, sizeOf(stored.entry)]
    this.#cache.set(path, stored, size + OVERHEAD)
    if (size >= LONG_CHARACTERS) this.#long.set(path, new WeakRef(stored))
    else this.#long.delete(path)
  }
}
