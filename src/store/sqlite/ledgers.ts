import { crc32 } from 'node:zlib'
import type { Packable } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import { concatenated, NO_PAGES, pagesIn, startsOf } from '../../core/merge/merge.ts'
import type { EngineOp } from '../engine.ts'
import { escapePath } from '../layout.ts'
import type { StoredVersion } from '../stored-version.ts'
import type { Connection } from './driver.ts'

// An addition changes only the end of its entry's ledger. So the full pages of a long ledger lie apart from their
// entry, cut into chunks in the table `records`, and a commit writes only the chunks that differ. The entry's row has
// the rest of the ledger, and the length and checksum of the chunks.

/** A chunk and its key fill one page of SQLite. */
const CHUNK_BYTES = 1920

/** Chunks lie behind all keys of a store, so no scan meets them. A backup has them within their entries. */
export const CHUNK_PREFIX = '\x7fledger '

/** Returns the range of keys that has a path's chunks from a place on. */
export function chunkKeys(path: string, place = 0): [from: string, to: string] {
  const name = CHUNK_PREFIX + escapePath(path)
  return [`${name}\n${place.toString(16).padStart(4, '0')}`, `${name}\n~`]
}

/** Returns the bytes at the start of an entry's ledger that lie in chunks. */
function chunked(entry: Entry | undefined): Uint8Array {
  const pages = entry?.members === undefined ? NO_PAGES : pagesIn(entry)
  if (pages.length <= CHUNK_BYTES) return NO_PAGES
  const full = startsOf(pages).at(-1)!
  return pages.subarray(0, full - (full % CHUNK_BYTES))
}

/**
 * Returns what a row stores of an entry's merge metadata: the bytes outside of chunks, and `[length, checksum]` of
 * those.
 */
export function withoutChunks(entry: Entry): [members: Packable, chunks: Packable] {
  const { members = null } = entry
  const apart = chunked(entry)
  if (members === null || apart.length === 0) return [members, null]
  const head = members.length - pagesIn(entry).length
  const rest = concatenated([members.subarray(0, head), members.subarray(head + apart.length)])
  return [rest, [apart.length, crc32(apart)]]
}

/** Puts the chunks back into the entry of a row. Returns undefined if one is missing or damaged. */
export function withChunks(entry: Entry, [length, sum]: unknown[], connection: Connection) {
  const sql = 'SELECT value FROM records WHERE key >= ? AND key < ? ORDER BY key LIMIT ?'
  const rows = connection.rows(sql, ...chunkKeys(entry.path), Number(length) / CHUNK_BYTES)
  const chunks = Array.from(rows, ([value]) => (value instanceof Uint8Array ? value : NO_PAGES))
  const rest = pagesIn(entry)
  const head = entry.members!.subarray(0, entry.members!.length - rest.length)
  const members = concatenated([head, ...chunks, rest])
  const apart = members.subarray(head.length, members.length - rest.length)
  return apart.length === length && crc32(apart) === sum ? { ...entry, members } : undefined
}

/**
 * Lists the chunks to write when `held` replaces `old`.
 * @returns also their number after the write, if more may lie on the disk
 */
export function changedChunks(
  path: string,
  { held, old }: { readonly held?: StoredVersion; readonly old: StoredVersion | undefined },
  connection: Connection,
): { puts: Required<EngineOp>[]; count: number | undefined } | undefined {
  const after = chunked(held && (held.visibleEntry ?? held.entry))
  let before = chunked(old && (old.visibleEntry ?? old.entry))
  if (before.length + after.length === 0) return undefined
  // A row of format 5 has its whole ledger, until its entry is written.
  if (!connection.get('SELECT 1 FROM records WHERE key = ?', chunkKeys(path)[0])) before = NO_PAGES
  const differs = (from: number, to: number) =>
    Buffer.compare(before.subarray(from, to), after.subarray(from, to)) !== 0
  const puts: Required<EngineOp>[] = []
  for (
    let at = differs(0, before.length) ? 0 : before.length;
    at < after.length;
    at += CHUNK_BYTES
  ) {
    if (!differs(at, at + CHUNK_BYTES)) continue
    // Copy the chunk, or the message to the writer thread would copy the whole ledger.
    const value = new Uint8Array(after.subarray(at, at + CHUNK_BYTES))
    puts.push({ key: chunkKeys(path, at / CHUNK_BYTES)[0], value })
  }
  return { puts, count: after.length < before.length ? after.length / CHUNK_BYTES : undefined }
}
