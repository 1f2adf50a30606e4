import { literalPrefix } from '../../../core/path.ts'
import type { EngineRange } from '../../../store/engine.ts'
import {
  versionKey,
  INDEX_KIND,
  patternRange,
  prefixRange,
  TIMESTAMP_DIGITS,
  unescapePath,
} from '../../../store/layout.ts'

/** The version of the data layout in Redis. */
export const FORMAT = 2

export function hashAndPath(key: string): { hash: string; path: string } {
  return { hash: key.slice(1, HASH_KEY_PATH), path: unescapePath(key.slice(HASH_KEY_PATH)) }
}

export function hashRange(from: string, to: string): EngineRange {
  return { from: INDEX_KIND.hash + from, to: INDEX_KIND.hash + to }
}

/** Returns a bound that sorts after every index key with this path hash, and before the next hash. */
export function afterHash(hash: string): string {
  return `${hash}\x7f`
}

const HASH_KEY_PATH = 17

/**
 * Returns the range of the creation-time index that has all entries of a glob. That index has no tombstones. Undefined
 * for a glob such as `log/2026*`, whose entries may be a small part of their folder.
 */
export function creationIndexRange(glob: string): EngineRange | undefined {
  if (!/(^|\/)$/.test(literalPrefix(glob))) return undefined
  return prefixRange(INDEX_KIND.creation + patternRange(glob).from.slice(1))
}

/** The offset of the path in the key of an entry, and of its parent in a key of the creation-time index. */
const PATH_AT = versionKey('a').length - 1

export function pathOfCreationKey(key: string): string {
  const timestampAt = Math.max(PATH_AT, key.lastIndexOf('/') + 1)
  return unescapePath(key.slice(PATH_AT, timestampAt) + key.slice(timestampAt + TIMESTAMP_DIGITS))
}

/** Extracts the path from the index key of a future-dated version. */
export function pathOfDeferredKey(key: string): string {
  return unescapePath(key.slice(DEFERRED_KEY_PATH))
}

const DEFERRED_KEY_PATH = 17

export function seqAndPath(key: string): { seq: number; path: string } {
  return {
    seq: parseInt(key.slice(1, TOMBSTONE_KEY_PATH), 16),
    path: unescapePath(key.slice(TOMBSTONE_KEY_PATH)),
  }
}

const TOMBSTONE_KEY_PATH = 15

/** The smallest key above `key`. */
export function afterKey(key: string): string {
  return `${key}\0`
}
