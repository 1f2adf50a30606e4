import { type Entry, sizeOf } from '../../../core/entry.ts'
import { skerryError } from '../../../core/errors.ts'
import { isGlob, matches } from '../../../core/path.ts'
import type { TimeSlice } from '../../../core/time-slice.ts'
import { type StoredVersion, visible } from '../../../store/stored-version.ts'
import { versionKey, pathOfVersionKey, patternRange } from '../../../store/layout.ts'
import type { RedisCreations } from './creations.ts'
import {
  afterHash,
  afterKey,
  creationIndexRange,
  hashAndPath,
  hashRange,
  pathOfCreationKey,
} from './layout.ts'
import { type HashedEntry, type HashedPage, MAX_PAGE_CHARACTERS } from '../../../store/store.ts'
import type { KeyPage, Keyspace } from './keyspace.ts'

/**
 * Limit on attempts to read a consistent list of entries. An attempt fails if a tombstone is purged, or a future-dated
 * version becomes visible, during the read.
 */
const MAX_ATTEMPTS = 16

/** A consistent snapshot of a path or glob. Its records stay encoded, to keep them outside the JavaScript heap. */
interface Snapshot {
  readonly seq: number
  readonly records: Iterable<Buffer | StoredVersion>
}

export interface ListingParts {
  readonly keyspace: Keyspace
  /** Undefined while Redis accepts no writes, since the index can't be brought up to date then. */
  readonly creations: RedisCreations | undefined
}

/**
 * Calls `visitor` for the visible entries of a path or glob, and resolves to the sequence number of that snapshot.
 * @throws SKERRY_REDIS_UNAVAILABLE, SKERRY_STORE_BUSY
 */
export async function visit(
  parts: ListingParts,
  pattern: string,
  visitor: (entry: Entry) => unknown,
  slice: TimeSlice,
): Promise<number> {
  const { keyspace } = parts
  const { seq, records } = await snapshotOf(parts, pattern)
  for (const record of records) {
    if (slice.isOver) await slice.next()
    const stored = Buffer.isBuffer(record) ? keyspace.decode(record) : record
    const entry = visible(stored instanceof Promise ? await stored : stored)
    if (slice.isOver) await slice.next()
    const visiting = entry && visitor(entry)
    if (visiting instanceof Promise) await visiting
  }
  return seq
}

async function snapshotOf(parts: ListingParts, pattern: string): Promise<Snapshot> {
  if (!isGlob(pattern)) {
    const key = versionKey(pattern)
    const { items, seq } = await parts.keyspace.page({ from: key, to: afterKey(key) })
    return { seq, records: items.map(([, value]) => value) }
  }
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const snapshot = await attemptSnapshot(parts, pattern)
    if (snapshot !== undefined) return snapshot
  }
  throw skerryError('STORE_BUSY')
}

/**
 * Reads pages without blocking writers, then applies the changes since the first page. Prefers the creation-time index
 * to the paths, so that tombstones cost nothing.
 */
async function attemptSnapshot(
  { keyspace, creations }: ListingParts,
  pattern: string,
): Promise<Snapshot | undefined> {
  const found = new Map<string, Buffer | StoredVersion>()
  const take = (path: string, record: Buffer | StoredVersion): void => {
    if (matches(pattern, path)) found.set(path, record)
  }
  const indexed = creations && creationIndexRange(pattern)
  const indexedTo = indexed ? await creations.complete() : Infinity
  const { from, to } = indexed ?? patternRange(pattern)
  const pathOf = indexed ? pathOfCreationKey : pathOfVersionKey
  let first: KeyPage | undefined
  for (let next = from; ;) {
    const page = await keyspace.page({ from: next, to })
    // A server of release 0.1.0 leaves the index keys of removed records behind.
    for (const [key, value] of page.items) if (value.length > 0) take(pathOf(key)!, value)
    if (first === undefined && page.last && page.seq <= indexedTo)
      return { seq: page.seq, records: found.values() }
    first ??= page
    if (page.last) break
    next = afterKey(page.items.at(-1)![0])
  }
  for (let seq = Math.min(first.seq, indexedTo); ;) {
    const page = await keyspace.changes(seq, Infinity)
    for (const stored of page.changes) take(stored.entry.path, stored)
    // A deferred version became visible or a tombstone was removed; the feed shows neither.
    if (page.released !== first.released) return undefined
    if (page.last) return { seq: page.seq, records: found.values() }
    seq = page.changes.at(-1)!.seq
  }
}

/** A page of the entries that match `key`, with `from` ≤ path hash < `to`, in hash order. */
export async function hashedPage(
  keyspace: Keyspace,
  key: string,
  { from, to, limit }: { readonly from: string; readonly to: string; readonly limit: number },
): Promise<HashedPage> {
  const entries: HashedEntry[] = []
  let full = false
  let characters = 0
  for await (const chunk of keyspace.scan(hashRange(from, to))) {
    for (const [indexKey, value] of chunk) {
      const { hash, path } = hashAndPath(indexKey)
      if (!matches(key, path)) continue
      // Keeps paths of one hash on one page, since the next page begins above that hash.
      const last = entries.at(-1)?.hash
      if (full && hash !== last) return { entries, upTo: afterHash(last!) }
      const { entry, seq, from } = await keyspace.decode(value as Buffer)
      entries.push({ hash, entry, seq, from })
      characters += sizeOf(entry)
      full = entries.length >= limit || characters >= MAX_PAGE_CHARACTERS
    }
  }
  return { entries, upTo: to }
}
