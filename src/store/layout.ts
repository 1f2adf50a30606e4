import {
  entryTuple,
  pack,
  type Packable,
  readCount,
  readEntry,
  readTimestamp,
  readText,
  readTuple,
  unpack,
} from '../core/codec.ts'
import { depthOf, EVERYTHING, isSubtree, literalPrefix, MAX_SEGMENTS } from '../core/path.ts'
import type { CreationRange } from './creation-index.ts'
import { allOf, type Engine, type EngineItem, type EngineRange } from './engine.ts'
import type { StoredVersion, Replaced } from './stored-version.ts'

/**
 * The one-letter prefix of storage keys, for each kind of record. Keys are ASCII; `escapePath` encodes other
 * characters. Two more prefixes are taken: `m` for the store's own metadata, and `e` for entries in backups.
 */
export const KIND = {
  /** Key prefix of future-dated versions that were overwritten while still hidden. `<timestamp><path>` follows. */
  overruled: 'o',
  /** Key prefix for how far this node has merged a peer's change feed. `<peer> <path or glob>` follows. */
  checkpoint: 'c',
  /** Key prefix for how far a peer has merged this node's change feed. `<peer> <path or glob>` follows. */
  acknowledgement: 'k',
  /** Key prefix for small metadata records that other components keep in the store. The record's name follows it. */
  note: 'n',
  /** Key prefix for the progress of tombstone garbage collection. A replicated path or glob follows it. */
  horizon: 'z',
  /** Key prefix of peers' versions that stay hidden, since they may resurrect a deleted entry. The path follows. */
  withheld: 'w',
  /** Key prefix that records an unfinished delete of a whole glob. The rest of the key is a timestamp. */
  rangeDelete: 'r',
  /** Key prefix of clock readings, kept to correct timestamps later. The sequence number of a write follows. */
  clockSample: 'p',
  /** Key prefix of the record that summarises a path's version history. The rest of the key is the path. */
  history: 'u',
  /** Key prefix of one version in a path's history. The rest of the key is `<path> <position>`. */
  earlierVersion: 'v',
  /** Key prefix of the index of deleted paths that still have a version history. `<timestamp><path>` follows. */
  gonePath: 'y',
} as const

/** The key prefixes of the indexes of the engine in memory. */
const INDEX_KIND = { creation: 'i', deferred: 'a' } as const

/**
 * The format of a store's records. Stores with a higher one are refused. Formats 1 to 3 used LevelDB, and 4 had no
 * ledgers.
 */
export const FORMAT = 5

export const FORMAT_KEY = 'mformat'
export const IDENTITY_KEY = 'midentity'
export const CLOCK_KEY = 'mclock'

/**
 * The key of the label on a server's copy of a store in PostgreSQL. It lies behind all others, so no scan or backup
 * meets it.
 */
export const COPY_LABEL_KEY = '\x7fpostgres'

/** Matches paths that need no escaping in a storage key: printable ASCII without `~`, the escape character. */
const UNESCAPED = /^[ -}]*$/

/**
 * Encodes a path as ASCII for storage keys, preserving order and prefixes. Each UTF-16 unit from `~` on becomes `~` and
 * four hex digits.
 */
export function escapePath(path: string): string {
  if (UNESCAPED.test(path)) return path
  return path.replace(/[^ -}]/g, (unit) => `~${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

export function unescapePath(escaped: string): string {
  if (!escaped.includes('~')) return escaped
  return escaped.replace(/~([0-9a-f]{4})/g, (_, unit: string) =>
    String.fromCharCode(parseInt(unit, 16)),
  )
}

export function versionKey(path: string): string {
  return `e${depthKey(depthOf(path))}${escapePath(path)}`
}

/** Extracts the path from an entry's storage key; undefined for other kinds of key. */
export function pathOfVersionKey(key: string): string | undefined {
  return /^e\d/.test(key) ? unescapePath(key.slice(1 + MAX_SEGMENTS.toString().length)) : undefined
}

/** The index key that sorts an entry among its siblings by creation time. */
export function creationKey(path: string, created: bigint): string {
  const segment = path.lastIndexOf('/') + 1
  return `${creationPrefix(path, segment)}${timestampKey(created)}${escapePath(path.slice(segment))}`
}

/** The key range in the creation-time index for a glob `<parent>/*`. Both time bounds are inclusive. */
export function creationRange(
  glob: string,
  { from = 0n, to, reverse = false }: CreationRange,
): EngineRange {
  const prefix = creationPrefix(glob, glob.length - 1)
  const end = to === undefined ? '~' : timestampKey(to + 1n)
  return { from: `${prefix}${timestampKey(from)}`, to: `${prefix}${end}`, reverse }
}

const TIMESTAMP_DIGITS = 16

function creationPrefix(path: string, segment: number): string {
  return INDEX_KIND.creation + depthKey(depthOf(path)) + escapePath(path.slice(0, segment))
}

export const deferredKey = (timestamp: bigint, path: string) =>
  INDEX_KIND.deferred + timestampKey(timestamp) + escapePath(path)
export const overruledKey = (timestamp: bigint, path: string) =>
  KIND.overruled + timestampKey(timestamp) + escapePath(path)
export const checkpointKey = (peer: string, key: string) =>
  `${KIND.checkpoint}${peer} ${escapePath(key)}`
export const acknowledgementKey = (peer: string, key: string) =>
  `${KIND.acknowledgement}${peer} ${escapePath(key)}`
export const metadataKey = (name: string) => KIND.note + escapePath(name)
export const horizonKey = (key: string) => KIND.horizon + escapePath(key)
export const withheldKey = (path: string) => KIND.withheld + escapePath(path)
export const rangeDeleteKey = (timestamp: bigint) => KIND.rangeDelete + timestampKey(timestamp)
export const clockSampleKey = (seq: number) => KIND.clockSample + seq.toString(16).padStart(14, '0')

export const RANGE_DELETE_KEY = /^r[0-9a-f]{16}$/

/** Strips the one-letter type prefix from a storage key, and unescapes the rest. */
export function nameInKey(key: string): string {
  return unescapePath(key.slice(1))
}

/** Splits the storage key of a replication checkpoint or acknowledgement into peer id and path pattern. */
export function peerAndKey(key: string): [peer: string, key: string] {
  const space = key.indexOf(' ')
  return [key.slice(1, space), unescapePath(key.slice(space + 1))]
}

export function prefixRange(prefix: string): EngineRange {
  return { from: prefix, to: `${prefix}\x7f` }
}

/** Reads the first `limit` records whose keys begin with `prefix`. */
export function recordsAt(
  engine: Pick<Engine, 'scan'>,
  prefix: string,
  limit = Infinity,
): Promise<EngineItem[]> {
  return allOf(engine.scan({ ...prefixRange(prefix), limit }))
}

/** The range of storage keys that contains all matches of the pattern. */
export function patternRange(pattern: string): EngineRange {
  if (pattern === EVERYTHING || isSubtree(pattern)) return { from: 'e', to: 'f' }
  const prefix = `e${depthKey(depthOf(pattern))}${escapePath(literalPrefix(pattern))}`
  return prefixRange(prefix)
}

/** Marks an encoded record as having no future-dated version. Needed as a placeholder when further fields follow. */
const NOT_DEFERRED = false

export function packStored({
  entry,
  seq,
  from,
  visibleEntry,
  replaced,
}: StoredVersion): Uint8Array {
  const tuple: Packable[] = [entryTuple(entry), seq, from]
  if (visibleEntry !== undefined)
    tuple.push(visibleEntry === null ? null : entryTuple(visibleEntry))
  if (replaced !== undefined) {
    if (visibleEntry === undefined) tuple.push(NOT_DEFERRED)
    tuple.push(replacedTuple(replaced))
  }
  return pack(tuple)
}

export function unpackStored(bytes: Uint8Array): StoredVersion {
  const [entry, seq, from, shown, replaced] = readTuple(unpack(bytes), 'record')
  const stored = {
    entry: readEntry(entry),
    seq: readCount(seq, 'sequence'),
    from: readText(from, 'peer'),
    ...(replaced !== undefined && { replaced: readReplaced(replaced) }),
  }
  if (shown === undefined || shown === NOT_DEFERRED) return stored
  return { ...stored, visibleEntry: shown === null ? null : readEntry(shown) }
}

export function replacedTuple({ known, own }: Replaced): Packable {
  if (own === undefined) return [known]
  return [known, own.seq, own.stamp, ...(own.sourceSeq === undefined ? [] : [own.sourceSeq])]
}

export function readReplaced(value: unknown): Replaced {
  const [highest, seq, timestamp, source] = readTuple(value, 'replaced')
  const known = readTimestamp(highest, 'timestamp')
  if (seq === undefined) return { known }
  return {
    known,
    own: {
      seq: readCount(seq, 'sequence'),
      stamp: readTimestamp(timestamp, 'timestamp'),
      ...(source !== undefined && { sourceSeq: readCount(source, 'sequence') }),
    },
  }
}

function depthKey(depth: number): string {
  // MAX_SEGMENTS has two digits.
  return depth < 10 ? `0${depth}` : `${depth}`
}

/** Encodes a timestamp as fixed-width hex, so that keys sort by time. */
export function timestampKey(timestamp: bigint): string {
  return timestamp.toString(16).padStart(TIMESTAMP_DIGITS, '0')
}
