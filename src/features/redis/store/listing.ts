import { sizeOf } from '../../../core/entry.ts'
import { skerryError } from '../../../core/errors.ts'
import { isGlob, matches } from '../../../core/path.ts'
import { type Held, visible } from '../../../store/held.ts'
import { heldKey, patternRange } from '../../../store/layout.ts'
import { afterHash, hashAndPath, hashRange } from './layout.ts'
import {
  type HashedEntry,
  type HashedPage,
  type Listing,
  MAX_PAGE_CHARACTERS,
} from '../../../store/store.ts'
import { afterKey, type KeyPage, type Keyspace, parseHeld } from './keyspace.ts'

/**
 * Limit on attempts to read a consistent list of entries. An attempt fails if a tombstone is purged, or a future-dated
 * version becomes visible, during the read.
 */
const MAX_ATTEMPTS = 16

/**
 * Lists the visible entries of a path or glob as a consistent snapshot. Reads pages without
 * blocking writers, then applies the changes since the first page.
 * @throws SKERRY_REDIS_UNAVAILABLE, SKERRY_STORE_BUSY
 */
export async function listing(keyspace: Keyspace, pattern: string): Promise<Listing> {
  if (!isGlob(pattern)) return listingOfPath(keyspace, pattern)
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const listed = await attemptListing(keyspace, pattern)
    if (listed !== undefined) return listed
  }
  throw skerryError('STORE_BUSY')
}

async function listingOfPath(keyspace: Keyspace, path: string): Promise<Listing> {
  const key = heldKey(path)
  const { items, seq } = await keyspace.page({ from: key, to: afterKey(key) })
  const entry = items.length === 0 ? undefined : visible(parseHeld(items[0]![1]))
  return { seq, entries: entry === undefined ? [] : [entry] }
}

async function attemptListing(keyspace: Keyspace, pattern: string): Promise<Listing | undefined> {
  const found = new Map<string, Held>()
  const take = (held: Held) => {
    if (matches(pattern, held.entry.path)) found.set(held.entry.path, held)
  }
  const { from, to } = patternRange(pattern)
  let first: KeyPage | undefined
  for (let next = from; ;) {
    const page = await keyspace.page({ from: next, to })
    for (const [, value] of page.items) take(parseHeld(value))
    if (first === undefined && page.last) return visibleListing(found, page.seq)
    first ??= page
    if (page.last) break
    next = afterKey(page.items.at(-1)![0])
  }
  for (let seq = first.seq; ;) {
    const page = await keyspace.changes(seq, Infinity)
    page.changes.forEach(take)
    // A deferred version became visible or a tombstone was removed; the feed shows neither.
    if (page.released !== first.released) return undefined
    if (page.last) return visibleListing(found, page.seq)
    seq = page.changes.at(-1)!.seq
  }
}

function visibleListing(found: ReadonlyMap<string, Held>, seq: number): Listing {
  const entries = []
  for (const held of found.values()) {
    const entry = visible(held)
    if (entry !== undefined) entries.push(entry)
  }
  return { seq, entries }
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
      const { entry, seq, from } = parseHeld(value as Buffer)
      entries.push({ hash, entry, seq, from })
      characters += sizeOf(entry)
      full = entries.length >= limit || characters >= MAX_PAGE_CHARACTERS
    }
  }
  return { entries, upTo: to }
}
