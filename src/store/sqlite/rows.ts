import { crc32 } from 'node:zlib'
import { withAuthor } from '../../core/author.ts'
import {
  authorTuple,
  type Packable,
  pack,
  readAuthor,
  readTuple,
  unpack,
  withMergeMetadata,
} from '../../core/codec.ts'
import { type Entry, timestampOf } from '../../core/entry.ts'
import { depthOf } from '../../core/path.ts'
import type { StoredVersion } from '../stored-version.ts'
import { readReplaced, replacedTuple } from '../layout.ts'
import type { Connection, Row, Value } from './driver.ts'
import { withChunks, withoutChunks } from './ledgers.ts'

// Encodes records and versions as rows of the tables in `schema.ts`. The column `sum` is the CRC-32 of the others.

/** The size from which data is handled as bytes. Such a buffer is not pooled, so it can move to another thread. */
const LONG_BYTES = 256 * 1024

/** The columns of a record. Long data is read as bytes, since the driver decodes non-ASCII text slowly. */
export const VERSION_COLUMNS = `path, versions.created, versions.updated, versions.origin,
  iif(octet_length(versions.data) < ${LONG_BYTES}, versions.data, CAST(versions.data AS BLOB)),
  seq, source, more, versions.sum, id`

/** The arguments of {@link isWholeRow}. SQLite joins the columns as {@link sumOf} does, unless the data is long. */
export const SUMMED_COLUMNS = `iif(octet_length(data) < ${LONG_BYTES},
    concat_ws(char(10), path, created, updated, origin, seq, source, data), NULL),
  more, sum`

const DEFERRED = 'created, updated, origin, data, overrules, sum'

/** Codes for the version that readers see: the newest, none, or an older one while the newest is future-dated. */
const NEWEST = 0
const NOTHING_SEEN = 1
const OLDER_SEEN = 2

export function recordSum(key: string, value: Uint8Array): number {
  const sum = crc32(key)
  // For an empty buffer zlib may return 0 instead of the running sum.
  return value.length === 0 ? sum : crc32(value, sum)
}

/** Decodes the columns `key, value, sum` of a record; undefined if its checksum fails. */
export function valueOf([key, value, sum]: Row): Uint8Array | undefined {
  const isWhole = value instanceof Uint8Array && recordSum(String(key), value) === Number(sum)
  return isWhole ? value : undefined
}

/** Computes a row's `created` column. It is negative if no entry is visible, so scans by time skip the row. */
export function createdOf({ entry, visibleEntry }: StoredVersion): bigint {
  const shown = visibleEntry === undefined ? entry : visibleEntry
  return shown === null || shown.data === null ? ~(shown?.created ?? 0n) : shown.created
}

/** Encodes a path's record. Long data becomes bytes, so that it is encoded once for its checksum and its column. */
export function versionRow(id: number, path: string, stored: StoredVersion): Row {
  const { entry, seq, from, visibleEntry } = stored
  const shown = visibleEntry === undefined ? entry : visibleEntry
  const text = shown?.data ?? null
  const bytes = text !== null && text.length >= LONG_BYTES ? Buffer.from(text) : null
  const data = bytes ?? wellFormed(text)
  const created = createdOf(stored)
  const updated = shown?.updated ?? 0n
  const origin = shown?.origin ?? ''
  const more = moreOf(stored)
  const sum = sumOf([path, created, updated, origin, seq, from, bytes ? '' : data], bytes, more)
  return [id, depthOf(path), path, created, updated, origin, seq, from, more, sum, data]
}

/** Encodes a future-dated version as a row of the table `deferred`, without the id. */
export function deferredRow(entry: Entry): Row {
  const { created, updated, origin, overrules = false } = entry
  const data = wellFormed(entry.data)
  const columns = [created, updated, origin, data, BigInt(overrules)]
  return [timestampOf(entry), ...columns, crc32(columns.join('\n'))]
}

/** Serialises those fields of a record that have no SQL column of their own; null if none is set. */
function moreOf({ entry, visibleEntry, replaced }: StoredVersion): Uint8Array | null {
  const state =
    visibleEntry === undefined ? NEWEST : visibleEntry === null ? NOTHING_SEEN : OLDER_SEEN
  const shown = visibleEntry ?? entry
  const overrules = shown.overrules === true
  const author = authorTuple(entry)
  // A version with merge metadata is never deferred.
  const [members, chunks] = withoutChunks(shown)
  if (state === NEWEST && !overrules && (replaced ?? author ?? members) === null) return null
  const tuple: Packable[] = [
    state,
    overrules,
    replaced === undefined ? null : replacedTuple(replaced),
    author,
    visibleEntry ? authorTuple(visibleEntry) : null,
    members,
    chunks,
  ]
  while (tuple.at(-1) === null) tuple.pop()
  return pack(tuple)
}

type DeferredRow = [bigint, bigint, string, string | null, bigint]
type VersionRow = [string, bigint, bigint, string, Value, bigint, string, Uint8Array | null]

/**
 * Decodes a SQLite row with the columns {@link VERSION_COLUMNS} into a path's record; undefined if a checksum fails.
 */
export function storedVersionOf(row: Row, connection: Connection): StoredVersion | undefined {
  const [path, created, updated, origin, stored, seq, source, more] = row as VersionRow
  const { 8: sum, 9: id } = row
  const isBytes = stored instanceof Uint8Array
  const columns = [path, created, updated, origin, seq, source, isBytes ? '' : stored]
  if (sumOf(columns, isBytes ? stored : null, more) !== Number(sum)) return undefined
  const data = isBytes
    ? Buffer.from(stored.buffer, stored.byteOffset, stored.length).toString()
    : (stored as string | null)
  const entry = { path, created: data === null ? ~created : created, updated, origin, data }
  const held = { entry, seq: Number(seq), from: source }
  if (more === null) return held
  const [state, overrules, replaced = null, author, olderAuthor, members, chunks] = readTuple(
    unpack(more),
    'more',
  )
  const inRow: Entry = withAuthor(
    withMergeMetadata(overrules === true ? { ...entry, overrules } : entry, members),
    readAuthor(state === NEWEST ? author : olderAuthor),
  )
  const shown = chunks ? withChunks(inRow, readTuple(chunks, 'chunks'), connection) : inRow
  if (shown === undefined) return undefined
  Object.assign(held, { entry: shown }, replaced !== null && { replaced: readReplaced(replaced) })
  if (state === NEWEST) return held
  const deferred = connection.get(`SELECT ${DEFERRED} FROM deferred WHERE id = ?`, id!)
  const newest = deferred && deferredEntry(path, deferred)
  const visibleEntry = state === NOTHING_SEEN ? null : shown
  return newest && { ...held, entry: withAuthor(newest, readAuthor(author)), visibleEntry }
}

/**
 * True if the checksum of a row proves its record whole, which takes half as long as decoding it. False if only
 * {@link storedVersionOf} can tell, as for a record with parts in other rows.
 */
export function isWholeRow(joined: Value, more: Value, sum: Value): boolean {
  if (typeof joined !== 'string' || sumOf([joined], null, more) !== Number(sum)) return false
  if (more === null) return true
  const { 0: state, 6: chunks } = readTuple(unpack(more as Uint8Array), 'more')
  return state === NEWEST && !chunks
}

function deferredEntry(path: string, row: Row): Entry | undefined {
  if (crc32(row.slice(0, -1).join('\n')) !== Number(row.at(-1))) return undefined
  const [created, updated, origin, data, overrules] = row as DeferredRow
  const entry = { path, created, updated, origin, data }
  return overrules === 1n ? { ...entry, overrules: true } : entry
}

/** @param rest the bytes of the last column, if they were not read as text */
function sumOf(columns: readonly Value[], rest: Uint8Array | null, more: Value) {
  const head = crc32(columns.join('\n'))
  const sum = rest === null ? head : crc32(rest, head)
  // Damage may have changed the type of a column.
  return more instanceof Uint8Array ? crc32(more, sum) : more === null ? sum : NaN
}

/** Replaces lone surrogates as SQLite's UTF-8 encoding would, so that the checksum matches the stored text. */
function wellFormed(data: string | null): string | null {
  return data === null ? null : (data as string & { toWellFormed(): string }).toWellFormed()
}
