import type { EngineRange } from '../../store/engine.ts'
import { escapePath, unescapePath } from '../../store/layout.ts'

// The keys of indexes, which Redis keeps beside the records of a store:
//
//   h <path hash> <path>      by hash, for repair
//   i <depth> <parent> <created> <segment>   by creation
//   a <stamp> <path>          paths whose newest version is deferred until that time
//   t <seq> <path>            tombstones, in the order of the feed

/** The version of the layout in Redis. */
export const FORMAT = 2

export function hashKey(hash: string, path: string): string {
  return `h${hash}${escapePath(path)}`
}

/** Splits a key of the index by hash. */
export function hashAndPath(key: string): { hash: string; path: string } {
  return { hash: key.slice(1, HASH_KEY_PATH), path: unescapePath(key.slice(HASH_KEY_PATH)) }
}

/** The key range of the path hash index for `from` ≤ hash < `to`. */
export function hashRange(from: string, to: string): EngineRange {
  return { from: `h${from}`, to: `h${to}`, keysOnly: true }
}

/** The least text above every key of the index that begins with the hash. */
export function afterHash(hash: string): string {
  return `${hash}\x7f`
}

/** Offset of the path in a key of the index by hash. */
const HASH_KEY_PATH = 17

/** Extracts timestamp and path from the index key of a future-dated version. */
export function stampAndPath(key: string): { stamp: bigint; path: string } {
  return {
    stamp: BigInt(`0x${key.slice(1, ASIDE_KEY_PATH)}`),
    path: unescapePath(key.slice(ASIDE_KEY_PATH)),
  }
}

const ASIDE_KEY_PATH = 17

export function tombstoneKey(seq: number, path: string): string {
  return `t${seq.toString(16).padStart(14, '0')}${escapePath(path)}`
}

/** Splits a key of the index of tombstones. */
export function seqAndPath(key: string): { seq: number; path: string } {
  return {
    seq: parseInt(key.slice(1, TOMBSTONE_KEY_PATH), 16),
    path: unescapePath(key.slice(TOMBSTONE_KEY_PATH)),
  }
}

const TOMBSTONE_KEY_PATH = 15
