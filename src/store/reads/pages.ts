import { type Entry, type Hash, sizeOf } from '../../core/entry.ts'
import { isGlob, matches } from '../../core/path.ts'
import type { Turns } from '../../core/turns.ts'
import type { CreationIndex, CreationRange } from '../creation-index.ts'
import { pathHash } from '../digest.ts'
import { SCAN_CHUNK } from '../engine.ts'
import { type Held, visible } from '../held.ts'
import type { StoreEngine, Walk } from '../store-engine.ts'
import { deletedBy } from '../range-delete.ts'
import type { RangeDeletes } from '../deletes/range-deletes.ts'
import type { HeldRecords } from './held.ts'
import type { HashedEntry, HashedPage, OrderedPage, OrderedReads } from '../replication.ts'
import { type FeedPage, MAX_PAGE_CHARACTERS } from '../store.ts'

/** Reads ranges of entries from an engine. */
export class Pages implements OrderedReads, CreationIndex {
  readonly #engine: StoreEngine
  readonly #hash: Hash
  readonly #records: HeldRecords
  readonly #ranges: RangeDeletes

  constructor(engine: StoreEngine, hash: Hash, records: HeldRecords, ranges: RangeDeletes) {
    this.#engine = engine
    this.#hash = hash
    this.#records = records
    this.#ranges = ranges
  }

  /** Visits the visible entries of a path or glob, in no particular order. */
  async visit(pattern: string, visitor: (entry: Entry) => void, turns?: Turns): Promise<void> {
    for await (const entries of this.stream(pattern)) {
      if (turns === undefined) entries.forEach(visitor)
      else await turns.each(entries, visitor)
    }
  }

  async *stream(pattern: string): AsyncGenerator<readonly Entry[]> {
    if (!isGlob(pattern)) {
      const entry = this.#records.visible(pattern)
      if (entry !== undefined) yield [entry]
      return
    }
    yield* this.#visible({ by: 'path', pattern }, pattern)
  }

  covers(glob: string): boolean {
    return glob.indexOf('*') === glob.length - 1
  }

  async *entries(glob: string, range: CreationRange = {}): AsyncGenerator<Entry, void> {
    for await (const entries of this.#visible({ by: 'creation', glob, ...range }, glob)) {
      for (const entry of entries) yield entry
    }
  }

  async *#visible(walk: Walk, pattern: string): AsyncGenerator<readonly Entry[]> {
    // The range deletes must be of the walk's own moment.
    const { pending } = this.#ranges
    for await (const chunk of this.#engine.walk(walk)) {
      yield chunk.flatMap((held) => {
        const entry = visible(held)
        if (entry === undefined || !matches(pattern, entry.path)) return []
        return deletedBy(held, pending) === undefined ? entry : []
      })
    }
  }

  async after(key: string, mark: string): Promise<OrderedPage> {
    const placed: Held[] = []
    let characters = 0
    let read = 0
    const after = mark === '' ? undefined : mark
    const walk = { by: 'path', pattern: key, after, limit: SCAN_CHUNK } as const
    for await (const chunk of this.#engine.walk(walk)) {
      for (const held of chunk) {
        const { path } = held.entry
        // A pending range delete sends its tombstones later, by the feed.
        if (!matches(key, path) || deletedBy(held, this.#ranges.pending) !== undefined) continue
        placed.push(held)
        characters += sizeOf(held.entry)
        if (characters >= MAX_PAGE_CHARACTERS) return { placed, mark: path }
      }
      read += chunk.length
      if (read === SCAN_CHUNK) return { placed, mark: chunk.at(-1)!.entry.path }
    }
    return { placed, mark: '' }
  }

  /** The changes after `seq` up to the newest. */
  async changes(seq: number, newest: number, limit: number): Promise<FeedPage> {
    const changes: Held[] = []
    let characters = 0
    for await (const chunk of this.#engine.walk({ by: 'change', after: seq, limit })) {
      for (const held of chunk) {
        changes.push(held)
        characters += sizeOf(held.entry)
        if (changes.length === limit || characters >= MAX_PAGE_CHARACTERS) {
          return { changes, upTo: held.seq }
        }
      }
    }
    return { changes, upTo: newest }
  }

  async hashed(key: string, from: string, to: string, limit: number): Promise<HashedPage> {
    const entries: HashedEntry[] = []
    let characters = 0
    let full = false
    const hash = this.#hash
    for await (const chunk of this.#engine.walk({ by: 'hash', hash, from, to })) {
      for (const { entry, seq, from: peer } of chunk) {
        const { path } = entry
        // A pending range delete sends its tombstones later, by the feed.
        if (!matches(key, path) || this.#records.isDeleted(path)) continue
        const hashed = pathHash(path, hash)
        // Paths of one hash share a page: the next one begins above it.
        const last = entries.at(-1)?.hash
        if (full && hashed !== last) return { entries, upTo: `${last!}\x7f` }
        entries.push({ hash: hashed, entry, seq, from: peer })
        characters += sizeOf(entry)
        full = entries.length >= limit || characters >= MAX_PAGE_CHARACTERS
      }
    }
    return { entries, upTo: to }
  }
}
