import { pack, readCount, readStamp, readText, readTuple, unpack } from '../core/codec.ts'
import { matches } from '../core/path.ts'
import type { EngineOp } from './engine.ts'
import { type Held, visible } from './held.ts'
import { rangeDeleteKey } from './layout.ts'

/** A single record that deletes all visible entries under a glob. Per-entry tombstones are written afterwards. */
export interface RangeDelete {
  readonly pattern: string
  readonly stamp: bigint
  /** The store's sequence number at the time of the delete. Entries written later are not deleted. */
  readonly seq: number
  /** The name of the caller that made the delete. It is recorded in each tombstone. */
  readonly by?: string | undefined
}

/** Finds the oldest range delete that matches the record's path and happened after the record was written. */
export function coveredBy(held: Held, deletes: readonly RangeDelete[]): RangeDelete | undefined {
  const { path } = held.entry
  return deletes.find(({ pattern, seq }) => held.seq <= seq && matches(pattern, path))
}

/** Returns the unfinished range delete that hides this record's entry. Undefined if no entry is visible anyway. */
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
