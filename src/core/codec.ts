import { Packr } from 'msgpackr'
import { type AuthorFields, MAX_AUTHOR_LENGTH, withAuthor } from './author.ts'
import { type Entry, NODE_ID } from './entry.ts'
import { skerryError } from './errors.ts'
import { assertJson } from './json.ts'
import { isReserved, pathFault } from './path.ts'

// MessagePack tuples: half the size of JSON, exact 64-bit integers, and fast. Input from a disk or a peer is
// validated field by field, because the decoder accepts far more than the format allows.

const packr = new Packr({ useRecords: false, int64AsType: 'bigint', moreTypes: false })

/** A value that can be encoded: numbers are safe integers or floats, bigints have 64 bits. */
export type Packable = null | boolean | number | bigint | string | Uint8Array | readonly Packable[]

/** Copy results out of the encoder's buffer from this buffer size on. A view would keep the whole buffer in memory. */
const SHARED_BYTES_MAX = 64 * 1024

export function pack(value: Packable): Uint8Array {
  const packed = packr.pack(value)
  if (packed.buffer.byteLength < SHARED_BYTES_MAX) return packed
  // Rewind the encoder, so that it reuses this space. It would replace a full buffer by another large one.
  packr.position -= packed.length
  // The copy has the same class as a short result.
  return (packed.constructor as Uint8ArrayConstructor).from(packed)
}

/**
 * Decodes MessagePack.
 * @throws SKERRY_CODEC_INVALID unless the bytes encode exactly one value
 */
export function unpack(bytes: Uint8Array): unknown {
  try {
    return packr.unpack(bytes)
  } catch (error) {
    throw skerryError('CODEC_INVALID', String(error))
  }
}

/** Encodes an entry as a tuple, for storage and replication. */
export function entryTuple(entry: Entry): Packable[] {
  const { path, created, updated, origin, data } = entry
  const tuple: Packable[] = [path, created, updated, origin, data]
  const author = authorTuple(entry)
  if (entry.members !== undefined) tuple.push(entry.overrules === true, author, entry.members)
  else if (author !== null) tuple.push(entry.overrules === true, author)
  else if (entry.overrules) tuple.push(true)
  return tuple
}

/** Encodes an author as a tuple; null if unknown. */
export function authorTuple({ by, via }: AuthorFields): Packable {
  if (via !== undefined) return [by ?? null, via]
  return by === undefined ? null : [by]
}

/**
 * Decodes an {@link authorTuple}.
 * @throws SKERRY_CODEC_INVALID
 */
export function readAuthor(value: unknown): AuthorFields {
  if (value === undefined || value === null) return {}
  const [by = null, via = null] = readTuple(value, 'author')
  return {
    by: by === null ? undefined : readText(by, 'by'),
    via: via === null ? undefined : readText(via, 'via'),
  }
}

/**
 * Decodes and validates an {@link entryTuple}. Withheld versions and records from Redis, as stored up to 0.8.0, have
 * merge metadata of format 4 in the usual field, and the real ones in a ninth.
 * @throws SKERRY_CODEC_INVALID if a field has the wrong type or range
 */
export function readEntry(value: unknown): Entry {
  const [path, created, updated, origin, data, overrules, author, members, original] = readTuple(
    value,
    'entry',
  )
  const entry = {
    path: readText(path, 'path'),
    created: readTimestamp(created, 'created'),
    updated: readTimestamp(updated, 'updated'),
    origin: readText(origin, 'origin'),
    data: data === null ? null : readText(data, 'data'),
  }
  const marked = withMergeMetadata(
    overrules === true ? { ...entry, overrules } : entry,
    original ?? members,
  )
  return withAuthor(marked, readAuthor(author))
}

/** Attaches any merge metadata to an entry. Copies the bytes, so that the entry holds no whole network message. */
export function withMergeMetadata(entry: Entry, members: unknown): Entry {
  if (members === undefined) return entry
  return Object.assign({}, entry, { members: new Uint8Array(readBytes(members, 'merge metadata')) })
}

/** Validates an entry from a peer. Returns the reason if it is invalid. */
export function entryFault(entry: Entry): string | undefined {
  const fault = headFault(entry)
  if (fault !== undefined || entry.data === null) return fault
  try {
    assertJson(entry.data)
    return undefined
  } catch {
    return 'its data is not JSON'
  }
}

/** Validates an entry's path, times and author, but not its data. Returns the reason if one is invalid. */
export function headFault(entry: Entry): string | undefined {
  const fault = pathFault(entry.path)
  if (fault !== undefined) return fault
  if (isReserved(entry.path)) return 'its first segment is reserved'
  if (entry.created < 0n || entry.updated < 0n) return 'its times are negative'
  return authorFault(entry)
}

/** Validates the origin and author of a version. Returns the reason if one is invalid. */
export function authorFault({
  origin,
  by,
  via,
}: Pick<Entry, 'origin'> & AuthorFields): string | undefined {
  if (origin !== '' && !NODE_ID.test(origin)) return 'its origin is not a node id'
  if (via !== undefined && !NODE_ID.test(via)) return "its 'via' is not a node id"
  if ((by?.length ?? 0) > MAX_AUTHOR_LENGTH) return 'the name of its author is too long'
  return undefined
}

export function readTuple(value: unknown, what: string): unknown[] {
  if (Array.isArray(value)) return value as unknown[]
  throw skerryError('CODEC_INVALID', `${what} should be a tuple`)
}

export function readText(value: unknown, what: string): string {
  if (typeof value === 'string') return value
  throw skerryError('CODEC_INVALID', `${what} should be text`)
}

export function readBytes(value: unknown, what: string): Uint8Array {
  if (value instanceof Uint8Array) return value
  throw skerryError('CODEC_INVALID', `${what} should be bytes`)
}

/** Reads a count or sequence number: a safe integer, not negative. */
export function readCount(value: unknown, what: string): number {
  const count = typeof value === 'bigint' ? Number(value) : value
  if (typeof count === 'number' && Number.isSafeInteger(count) && count >= 0) return count
  throw skerryError('CODEC_INVALID', `${what} should be a whole number`)
}

/** Validates a decoded timestamp: a 64-bit integer of nanoseconds, as a bigint or a number. */
export function readTimestamp(value: unknown, what: string): bigint {
  if (typeof value === 'bigint' && BigInt.asIntN(64, value) === value) return value
  if (typeof value === 'number' && Number.isSafeInteger(value)) return BigInt(value)
  throw skerryError('CODEC_INVALID', `${what} should be a timestamp`)
}
