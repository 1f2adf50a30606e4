import type { SkerryError } from '../core/errors.ts'

/** One operation of an atomic write: a put, or a delete if `value` is absent. */
export interface EngineOp {
  readonly key: string
  readonly value?: Uint8Array
}

export type EngineItem = readonly [key: string, value: Uint8Array]

/** A range of keys to scan, from `from` (inclusive) to `to` (exclusive). */
export interface EngineRange extends Extent {
  readonly from: string
  readonly to: string
  /** True scans in descending key order. Default false. */
  readonly reverse?: boolean
  /** True if only keys are needed, so the storage engine may return empty values. */
  readonly keysOnly?: boolean
  /** A callback for each corrupt record that the scan skips. It receives the record's key. */
  readonly damaged?: DamageListener | undefined
}

/** The reason why an engine rejects writes. Reads continue, and recovery is automatic. */
export interface Trouble {
  /** `full`: the disk is full, and only deletes are accepted. `failed`: all writes are rejected. */
  readonly kind: 'full' | 'failed'
  readonly why: string
  /** True if the cause is another program's lock on the database, and not the disk. */
  readonly isLocked?: boolean
  /** The error for refused writes. Default: one that speaks of the disk. */
  readonly refusal?: SkerryError
}

/** Called with the reason when the engine starts rejecting writes, and with undefined on recovery. */
export type TroubleListener = (trouble: Trouble | undefined) => void

/** A callback that receives the key of each record found with a wrong checksum. */
export type DamageListener = (key: string) => void

/** A loss of acknowledged writes, detected when a storage engine was opened. */
export interface Loss {
  /** A human-readable explanation of why acknowledged writes are missing. */
  readonly why: string
  /** True if any record may be among the lost data. False if only the most recent writes were lost. */
  readonly isOfAnyAge: boolean
  /** True if the engine has already begun the new epoch, in the commit that first followed the loss. */
  readonly hasNewEpoch?: boolean
  /** Marks this data loss as repaired. Until then, the engine reports the loss again at each start. */
  settle(): Promise<void>
}

export type LossListener = (loss: Loss) => void

/**
 * The interface of an ordered key-value storage engine.
 *
 * Keys are ASCII text in code-unit order. Readers see only completed writes. A store runs one write at a time.
 */
export interface Engine {
  /** False if the data ends with the process. */
  readonly durable: boolean
  /** The CRC-32 for backups. Default: one in JavaScript, which is several times slower than a native one. */
  readonly crc32?: ((bytes: Uint8Array, before: number) => number) | undefined
  get(key: string): Uint8Array | undefined
  /** Streams a key range in chunks, from a snapshot taken when `scan` is called. Later writes are not seen. */
  scan(range: EngineRange): AsyncIterable<readonly EngineItem[]>
  /**
   * Applies the operations atomically. On success they are durable; on rejection they never take effect.
   * @param shown called synchronously when the write becomes visible to readers
   */
  write(ops: readonly EngineOp[], shown?: () => void): Promise<void>
  /** Reclaims the space of deleted keys in the range. Absent if the engine frees space immediately. */
  compact?(range: Pick<EngineRange, 'from' | 'to'>): Promise<void>
  /** Calls `listener` whenever a read finds a damaged record, before that read returns. In-memory engines omit it. */
  watchDamage?(listener: DamageListener): void
  /** Calls `listener` if data loss is found when the database is opened or reopened. */
  watchLoss?(listener: LossListener): void
  /** The reason why the engine currently rejects writes, if any. */
  readonly trouble?: Trouble | undefined
  /** Calls `listener` at each change of {@link Engine.trouble}. */
  watchTrouble?(listener: TroubleListener): void
  /** The size of the write-ahead log while an outside reader makes it grow beyond its limit; otherwise 0. */
  readonly pinnedLogBytes?: number | undefined
  /** Sets whether a failed write waits until the disk works again, as by default. If not, it closes the engine. */
  waitForDisk?(waits: boolean): void
  /** Set while the database is unreadable because it is reopening after a failure. Resolves when reopening ends. */
  readonly reopening?: Promise<void> | undefined
  /** Closes the engine. Idempotent. */
  close(): Promise<void>
}

/** The most records that a scan yields in one chunk. */
export const SCAN_CHUNK = 1000

const SMALLEST_CHUNK = 32

/** How much of a scan its caller needs. */
export interface Extent {
  /** The most records to return; all of them by default. */
  readonly limit?: number
  /** The records after which the caller may stop, as for one page of a list. By default it reads to the end. */
  readonly expected?: number | undefined
}

/**
 * Returns the length of a scan's next chunk, after `read` records. A scan that may stop early begins small and then
 * grows. Other scans take whole chunks at once, since each chunk costs a turn of the event loop.
 */
export function chunkLength({ expected = SCAN_CHUNK }: Extent, read: number): number {
  // Read one extra record, so that the caller can see where to stop.
  return Math.min(SCAN_CHUNK, Math.max(SMALLEST_CHUNK, expected + 1, 3 * read))
}

/** Collects all chunks of a scan into one array. Use it only for short scans. */
export async function allOf<Item>(chunks: AsyncIterable<readonly Item[]>): Promise<Item[]> {
  const items: Item[] = []
  for await (const chunk of chunks) items.push(...chunk)
  return items
}
