import type { EngineRange } from '../../../store/engine.ts'
import { unescapePath } from '../../../store/layout.ts'

/** The version of the data layout in Redis. */
export const FORMAT = 2

export function hashAndPath(key: string): { hash: string; path: string } {
  return { hash: key.slice(1, HASH_KEY_PATH), path: unescapePath(key.slice(HASH_KEY_PATH)) }
}

export function hashRange(from: string, to: string): EngineRange {
  return { from: `h${from}`, to: `h${to}`, keysOnly: true }
}

/** Returns a string that sorts after every index key that starts with `hash`, for use as the end of a range. */
export function afterHash(hash: string): string {
  return `${hash}\x7f`
}

const HASH_KEY_PATH = 17

/** Extracts the timestamp and path from the index key of a future-dated version. */
export function stampAndPath(key: string): { stamp: bigint; path: string } {
  return {
    stamp: BigInt(`0x${key.slice(1, DEFERRED_KEY_PATH)}`),
    path: unescapePath(key.slice(DEFERRED_KEY_PATH)),
  }
}

const DEFERRED_KEY_PATH = 17

export function seqAndPath(key: string): { seq: number; path: string } {
  return {
    seq: parseInt(key.slice(1, TOMBSTONE_KEY_PATH), 16),
    path: unescapePath(key.slice(TOMBSTONE_KEY_PATH)),
  }
}

const TOMBSTONE_KEY_PATH = 15
