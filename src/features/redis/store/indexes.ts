import { pack } from '../../../core/codec.ts'
import { type Hash, stampOf } from '../../../core/entry.ts'
import { pathHash } from '../../../store/digest.ts'
import type { EngineOp } from '../../../store/engine.ts'
import type { Held } from '../../../store/held.ts'
import { creationKey, deferredKey } from '../../../store/layout.ts'
import { hashKey, tombstoneKey } from './layout.ts'
import type { HeldStep } from '../../../store/store-engine.ts'

const NOTHING = new Uint8Array(0)

export function indexOps({ path, held, old }: HeldStep, hash: Hash): EngineOp[] {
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

/**
 * Returns a record's keys in the creation-time index: one for the visible version, and one for a
 * future-dated version.
 */
export function creationKeys({ entry, visibleEntry }: Held): string[] {
  const listed = [...(entry.data === null ? [] : [entry]), ...(visibleEntry ? [visibleEntry] : [])]
  return listed.map(({ created }) => creationKey(entry.path, created))
}

/**
 * Returns a record's keys in the indexes of creation times, tombstones and future-dated versions.
 */
function keysOf(held: Held): Required<EngineOp>[] {
  const { entry, seq, visibleEntry } = held
  const { path, data } = entry
  const keys: Required<EngineOp>[] = creationKeys(held).map((key) => ({ key, value: NOTHING }))
  if (data === null) keys.push({ key: tombstoneKey(seq, path), value: pack(stampOf(entry)) })
  if (visibleEntry !== undefined) {
    keys.push({ key: deferredKey(stampOf(entry), path), value: NOTHING })
  }
  return keys
}
