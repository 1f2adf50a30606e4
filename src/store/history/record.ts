import {
  entryTuple,
  pack,
  readCount,
  readEntry,
  readTimestamp,
  readText,
  readTuple,
  unpack,
} from '../../core/codec.ts'
import { withoutPages } from '../../core/merge/merge.ts'
import { escapePath, KIND, timestampKey, unescapePath } from '../layout.ts'
import type { KeptVersion } from '../store.ts'
import type { Seen } from './seen-writes.ts'

/** The stored summary of one path's version history, such as its range of versions and its size. */
export interface HistoryIndex {
  /** The serial number of the oldest retained version of the path. */
  readonly first: number
  /** The serial number for the next version that enters the path's history. */
  readonly next: number
  readonly bytes: number
  /** The timestamp of the path's deletion if its tombstone has been purged; otherwise 0. */
  readonly gone: bigint
  /** The origin and timestamp of recent writes to this path. They keep a resent version from being recorded twice. */
  readonly seen: readonly Seen[]
}

export const EMPTY_INDEX: HistoryIndex = { first: 0, next: 0, bytes: 0, gone: 0n, seen: [] }

export function indexKey(path: string): string {
  return `${KIND.history}${escapePath(path)}`
}

export function keptKey(path: string, place: number): string {
  return `${KIND.earlierVersion}${escapePath(path)} ${place.toString(16).padStart(14, '0')}`
}

export function goneKey(timestamp: bigint, path: string): string {
  return `${KIND.gonePath}${timestampKey(timestamp)}${escapePath(path)}`
}

export function pathOfGone(key: string): string {
  return unescapePath(key.slice(GONE_KEY_PATH))
}

export function timestampOfGone(key: string): bigint {
  return BigInt(`0x${key.slice(1, GONE_KEY_PATH)}`)
}

const GONE_KEY_PATH = 17

export function packIndex({ first, next, bytes, gone, seen }: HistoryIndex): Uint8Array {
  return pack([first, next, bytes, gone, seen])
}

export function unpackIndex(packed: Uint8Array): HistoryIndex {
  const [first, next, bytes, gone, seen] = readTuple(unpack(packed), 'history')
  return {
    first: readCount(first, 'place'),
    next: readCount(next, 'place'),
    bytes: readCount(bytes, 'bytes'),
    gone: readTimestamp(gone, 'timestamp'),
    seen: readTuple(seen, 'writes').map((write) => {
      const [origin, timestamp] = readTuple(write, 'write')
      return [readText(origin, 'origin'), readTimestamp(timestamp, 'timestamp')]
    }),
  }
}

export function packKept({
  entry,
  kind,
  keptAt,
  gapUntil,
}: Omit<KeptVersion, 'place'>): Uint8Array {
  return pack([kind, keptAt, entryTuple(withoutPages(entry)), gapUntil ?? null])
}

/** `marksGaps` is false for a record of a release before 0.4.0, which has no `gapUntil` even before a gap. */
export function unpackKept(
  place: number,
  bytes: Uint8Array,
): KeptVersion & { readonly marksGaps: boolean } {
  const [kind, keptAt, entry, gapUntil] = readTuple(unpack(bytes), 'kept version')
  return {
    place,
    kind: readText(kind, 'kind') === 'overruled' ? 'overruled' : 'superseded',
    keptAt: readTimestamp(keptAt, 'time'),
    entry: readEntry(entry),
    marksGaps: gapUntil !== undefined,
    ...(gapUntil !== undefined &&
      gapUntil !== null && { gapUntil: readTimestamp(gapUntil, 'end of a gap') }),
  }
}
