import { pack, readCount, readTimestamp, readText, readTuple, unpack } from '../core/codec.ts'
import { wholeTimestamp } from '../core/merge/merge.ts'
import { matches } from '../core/path.ts'
import type { EngineOp } from './engine.ts'
import { type StoredVersion, visible } from './stored-version.ts'
import { rangeDeleteKey } from './layout.ts'

/** A single record that deletes all visible entries under a glob. Per-entry tombstones are written afterwards. */
export interface RangeDelete {
  readonly pattern: string
  readonly stamp: bigint
  /** The store's sequence number at the time of the delete. Entries written later are not deleted. */
  readonly seq: number
  /** The name of the caller that made the delete. It is recorded in each tombstone. */
  readonly by?: string | undefined
  /** The offline client that made the delete, and its timestamp. The delete then skips entries written after that. */
  readonly client?: { readonly origin: string; readonly stamp: bigint } | undefined
}

/** Finds the oldest range delete that matches the record's path and happened after the record was written. */
export function coveredBy(
  stored: StoredVersion,
  deletes: readonly RangeDelete[],
): RangeDelete | undefined {
  const { path } = stored.entry
  return deletes.find(
    ({ pattern, seq, client }) =>
      stored.seq <= seq &&
      matches(pattern, path) &&
      (client === undefined || wholeTimestamp(stored.entry) < client.stamp),
  )
}

/** Returns the unfinished delete of a glob that hides this record's entry, if any. A tombstone needs no hiding. */
export function deletedBy(
  stored: StoredVersion | undefined,
  deletes: readonly RangeDelete[],
): RangeDelete | undefined {
  if (deletes.length === 0 || stored === undefined || visible(stored) === undefined)
    return undefined
  return coveredBy(stored, deletes)
}

export function rangeDeleteOp({ pattern, stamp, seq, by, client }: RangeDelete): EngineOp {
  const ofClient = client ? [client.origin, client.stamp] : []
  return { key: rangeDeleteKey(stamp), value: pack([pattern, stamp, seq, by ?? null, ...ofClient]) }
}

export function unpackRangeDelete(bytes: Uint8Array): RangeDelete {
  const [pattern, timestamp, seq, by = null, origin, clientTimestamp] = readTuple(
    unpack(bytes),
    'range delete',
  )
  return {
    pattern: readText(pattern, 'pattern'),
    stamp: readTimestamp(timestamp, 'timestamp'),
    seq: readCount(seq, 'sequence'),
    by: by === null ? undefined : readText(by, 'by'),
    ...(origin !== undefined && {
      client: {
        origin: readText(origin, 'origin'),
        stamp: readTimestamp(clientTimestamp, 'timestamp'),
      },
    }),
  }
}
