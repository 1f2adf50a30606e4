import { createHash } from 'node:crypto'
import { pack, unpack } from '../../../core/codec.ts'
import { skerryError } from '../../../core/errors.ts'
import type { Engine, EngineOp } from '../../../store/engine.ts'
import { COPY_LABEL_KEY, IDENTITY_KEY } from '../../../store/layout.ts'

/**
 * Records which store a directory is a copy of, and its log position. A label is valid only while the store's identity
 * is unchanged, so a start without PostgreSQL makes the directory an independent store.
 */
export interface Label {
  readonly life: string
  readonly position: number
  readonly id: string
  /** False until the copy has all records. */
  readonly isWhole: boolean
}

/** Hashes a store's identity, which changes at each start. Empty without one. */
export function fingerprintOf(identity: Uint8Array | undefined): string {
  return identity ? createHash('sha256').update(identity).digest('hex') : ''
}

export function labelOp({ life, position, id, isWhole }: Label, fingerprint: string): EngineOp {
  return { key: COPY_LABEL_KEY, value: pack([fingerprint, life, position, id, isWhole]) }
}

/** Reads the label of a directory; undefined if the directory is not a copy. */
export function labelIn(engine: Pick<Engine, 'get'>): Label | undefined {
  const saved = engine.get(COPY_LABEL_KEY)
  if (saved === undefined) return undefined
  const [fingerprint, life, position, id, isWhole] = unpack(saved) as unknown[]
  if (fingerprint !== fingerprintOf(engine.get(IDENTITY_KEY))) return undefined
  return { life, position: Number(position), id, isWhole } as Label
}

/**
 * Keeps a copy from being served without its database by mistake. It would be a second node with the same id.
 * @param leaves true if the operator wants the copy to become a store of its own
 * @throws SKERRY_POSTGRES_COPY
 */
export function assertNoCopy(engine: Pick<Engine, 'get'>, directory: string, leaves = false): void {
  const label = labelIn(engine)
  if (label === undefined || (leaves && label.isWhole)) return
  const otherwise = label.isWhole
    ? 'or with --leave-postgres to make it a store of its own, once all other servers have stopped'
    : 'since it lacks a part of the data'
  throw skerryError('POSTGRES_COPY', directory, otherwise)
}
