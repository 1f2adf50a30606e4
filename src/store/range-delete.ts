import { pack, readCount, readStamp, readText, readTuple, unpack } from '../core/codec.ts'
import { matches } from '../core/path.ts'
import type { EngineOp } from './engine.ts'
import { type Held, visible } from './held.ts'
import { rangeDeleteKey } from './layout.ts'

/** A single record that deletes all visible entries under a glob. Per-entry tombstones are written afterwards. */
export interface RangeDelete {
  readonly pattern: string
  readonly stamp: bigint
  /** The delete applies to records up to this sequence number. */
  readonly seq: number
  /** The author to record in the tombstones. */
  readonly by?: string | undefined
}

/** Finds the oldest range delete that matches the record's path and happened after the record was written. */
export function coveredBy(held: Held, deletes: readonly RangeDelete[]): RangeDelete | undefined {
  const { path } = held.entry
  return deletes.find(({ pattern, seq }) => held.seq <= seq && matches(pattern, path))
}

/** Returns the unfinished range delete that covers the record `held`, if any. Only visible records count. */
export function deletedBy(
  held: Held | undefined,
  deletes: readonly RangeDelete[],
): RangeDelete | undefined {
  if (deletes.length === 0 || held === undefined || visible(held) === undefined) return undefined
  return coveredBy(held, deletes)
}

export function rangeDeleteOp({ pattern, stamp, seq, by }: RangeDelete): EngineOp {
  return { key: rangeDeleteKey(stamp), value: pack([pattern, stamp, seq, by ?? null]) }
}

export function unpackRangeDelete(bytes: Uint8Array): RangeDelete {
  const [pattern, stamp, seq, by = null] = readTuple(unpack(bytes), 'range delete')
  return {
    pattern: readText(pattern, 'pattern'),
    stamp: readStamp(stamp, 'stamp'),
    seq: readCount(seq, 'sequence'),
    by: by === null ? undefined : readText(by, 'by'),
  }
}
