import { pack } from '../core/codec.ts'
import { type Hash, timestampOf } from '../core/entry.ts'
import { pathHash } from './digest.ts'
import type { EngineOp } from './engine.ts'
import type { StoredVersion } from './stored-version.ts'
import { creationKey, deferredKey, escapePath, INDEX_KIND } from './layout.ts'
import type { VersionStep } from './store-engine.ts'

// The keys of secondary indexes in a key-value layout, as on Redis and in backups for earlier releases:
//
//   h <path hash> <path>      by hash, for repair
//   i <depth> <parent> <created> <segment>   by creation
//   a <timestamp> <path>          paths whose newest version is deferred until that time
//   t <seq> <path>            tombstones, in the order of the feed

const NOTHING = new Uint8Array(0)

export function indexOps({ path, held, old }: VersionStep, hash: Hash): EngineOp[] {
  const ops: EngineOp[] = []
  const hashed = hashKey(pathHash(path, hash), path)
  if (held === undefined) ops.push({ key: hashed })
  else if (old === undefined) ops.push({ key: hashed, value: NOTHING })
  const before = old === undefined ? [] : keysOf(old)
  const now = held === undefined ? [] : keysOf(held)
  const kept = new Set(now.map(({ key }) => key))
  for (const { key } of before) if (!kept.has(key)) ops.push({ key })
  const known = new Set(before.map(({ key }) => key))
  for (const op of now) if (!known.has(op.key)) ops.push(op)
  return ops
}

/** Returns a record's keys in the creation-time index: one for the visible version, and one for a future-dated one. */
export function creationKeys({ entry, visibleEntry }: StoredVersion): string[] {
  const listed = [...(entry.data === null ? [] : [entry]), ...(visibleEntry ? [visibleEntry] : [])]
  return listed.map(({ created }) => creationKey(entry.path, created))
}

/** Returns a record's keys in the indexes of creation times, tombstones and future-dated versions. */
function keysOf(stored: StoredVersion): Required<EngineOp>[] {
  const { entry, seq, visibleEntry } = stored
  const { path, data } = entry
  const keys: Required<EngineOp>[] = creationKeys(stored).map((key) => ({ key, value: NOTHING }))
  if (data === null) keys.push({ key: tombstoneKey(seq, path), value: pack(timestampOf(entry)) })
  if (visibleEntry !== undefined) {
    keys.push({ key: deferredKey(timestampOf(entry), path), value: NOTHING })
  }
  return keys
}

export function hashKey(hash: string, path: string): string {
  return INDEX_KIND.hash + hash + escapePath(path)
}

export function tombstoneKey(seq: number, path: string): string {
  return INDEX_KIND.tombstone + seq.toString(16).padStart(14, '0') + escapePath(path)
}
