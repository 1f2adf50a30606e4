import type { Author } from './author.ts'
import { parseInt64 } from './json.ts'
import { skerryError } from './errors.ts'
import { lastSegment, pathFault, pathJson } from './path.ts'
import { detached } from './text.ts'

export const NODE_ID = /^[A-Za-z0-9_.-]{1,64}$/

/** One version of a path: a value, or the tombstone of a deleted value. */
export interface Entry extends Author {
  readonly path: string
  /** The time of the first write: int64 nanoseconds since the Unix epoch; 0 in a tombstone. */
  readonly created: bigint
  /** The time of the last overwrite or delete; 0 on a first write. */
  readonly updated: bigint
  /** The id of the node that accepted the write; empty if it came from a peer of the Go library pivot. */
  readonly origin: string
  /** The value as JSON text, exactly as received; null in a tombstone. */
  readonly data: string | null
  /**
   * True if readers see this version at once, even if its timestamp is in the future. Other future-dated versions stay
   * hidden until their time. A write gets this flag if it needs a future timestamp to replace such a version.
   */
  readonly overrules?: true
  /** Metadata for merging writes field by field; set by field-level writes. Only `core/merge` reads it. */
  readonly members?: Uint8Array
}

export type Hash = (text: string) => string

/** Returns an entry's timestamp: the later of `created` and `updated`. Versions of a path are ordered by it. */
export function timestampOf(entry: Entry): bigint {
  return entry.created > entry.updated ? entry.created : entry.updated
}

/** Returns an entry's approximate size in characters, for the limits of caches and pages. */
export function sizeOf({ path, data, members }: Entry): number {
  return path.length + (data?.length ?? 0) + (members?.length ?? 0)
}

export function isTombstone(entry: Entry): boolean {
  return entry.data === null
}

export function tombstone(path: string, timestamp: bigint, origin: string): Entry {
  return { path, created: 0n, updated: timestamp, origin, data: null }
}

/**
 * Orders two versions of one path: negative if `a` is older, positive if `a` is newer, 0 if they are the same.
 * Compares, in order: timestamp, whether the version is a tombstone, origin, hash of the data, `created` and `updated`.
 * The order is total, so every node picks the same winner, however the versions arrive.
 */
export function compareVersions(a: Entry, b: Entry, hash: Hash): number {
  return (
    compare(timestampOf(a), timestampOf(b)) ||
    compare(isTombstone(a), isTombstone(b)) ||
    compare(a.origin, b.origin) ||
    (a.data === b.data ? 0 : compare(hash(a.data ?? ''), hash(b.data ?? ''))) ||
    compare(a.created, b.created) ||
    compare(a.updated, b.updated)
  )
}

export function compare<T extends bigint | string | boolean>(a: T, b: T): number {
  return a < b ? -1 : a > b ? 1 : 0
}

/** Hashes a version with its path, to 64 hex digits. Nodes compare sums of these hashes to find where they differ. */
export function fingerprint(entry: Entry, hash: Hash): string {
  return hash(headOf(entry) + (entry.data ?? ''))
}

function headOf({ path, created, updated, origin }: Entry): string {
  return `${path}\n${created}\n${updated}\n${origin}\n`
}

/** Serialises an entry as JSON for clients and for peers of the Go library pivot, without rounding its times. */
export function entryJson(entry: Entry): string {
  const { path, created, updated, data } = entry
  const index = pathJson(lastSegment(path))
  return `{"created":${created},"updated":${updated},"index":${index},"path":${pathJson(path)},"data":${data}}`
}

/** The placeholder that subscribers get for a missing entry. */
export const MISSING_ENTRY_JSON = '{"created":0,"updated":0,"index":"","data":{}}'

/**
 * Reads an entry from the fields of its JSON form, without rounding its times.
 * @param path the entry's path; if undefined, the fields must have it
 * @param origin the id of the node that accepted the write
 * @throws SKERRY_JSON_INVALID, SKERRY_PATH_INVALID
 */
export function entryOf(
  fields: ReadonlyMap<string, string>,
  path: string | undefined,
  origin: string,
): Entry {
  const named = fields.get('path')
  const at = path ?? (named === undefined ? undefined : (JSON.parse(named) as unknown))
  if (typeof at !== 'string') throw skerryError('JSON_INVALID', 'an entry needs a path')
  const fault = pathFault(at)
  if (fault !== undefined) throw skerryError('PATH_INVALID', at, fault)
  const data = fields.get('data')
  if (data === undefined) throw skerryError('JSON_INVALID', 'an entry needs data')
  const created = parseInt64(fields.get('created') ?? '0')
  const updated = parseInt64(fields.get('updated') ?? '0')
  return { path: detached(at), created, updated, origin, data: detached(data) }
}
