/** One step of an atomic write: a value to put at a key, or a key to delete (`value` left out). */
export interface EngineOp {
  readonly key: string
  readonly value?: Uint8Array
}

/** A key with its value. */
export type EngineItem = readonly [key: string, value: Uint8Array]

/** Keys from `from` (included) to `to` (left out), in order. */
export interface EngineRange {
  readonly from: string
  readonly to: string
  /** The most items to return; all of them by default. */
  readonly limit?: number
  /** True scans in descending key order. Default false. */
  readonly reverse?: boolean
  /** True lets an engine leave the values empty. */
  readonly keysOnly?: boolean
  /** Gets the key of each damaged record that the scan skips. */
  readonly damaged?: DamageListener | undefined
}

/** The reason why an engine takes no writes. Reads go on, and it tries by itself to recover. */
export interface Trouble {
  /** `full`: the disk is, and deletes are taken; `failed`: no write is. */
  readonly kind: 'full' | 'failed'
  readonly why: string
}

/** Gets the engine's trouble, or undefined once it is over. */
export type TroubleListener = (trouble: Trouble | undefined) => void

/** Gets the key of a record with a wrong checksum. */
export type DamageListener = (key: string) => void

/** Acknowledged writes that were missing when an engine was opened. */
export interface Loss {
  /** A description of the loss, in words. */
  readonly why: string
  /** True if records of any age are missing too: then anything may be missing that points to others. */
  readonly isOfAnyAge: boolean
  /** Ends it, once all is made good: until then each start finds it again. */
  settle(): Promise<void>
}

export type LossListener = (loss: Loss) => void

/**
 * The port to an ordered key-value engine.
 *
 * Keys are ASCII text in code-unit order. Readers see only completed writes. A store runs one write at a time.
 */
export interface Engine {
  /** False if the data ends with the process. */
  readonly durable: boolean
  get(key: string): Uint8Array | undefined
  /** The range in chunks, as it was at the moment of the call, whatever is written meanwhile. */
  scan(range: EngineRange): AsyncIterable<readonly EngineItem[]>
  /**
   * Applies all steps or none. When the promise resolves, a power cut can't take them back; when it rejects, they are
   * not there, and will not be.
   * @param shown called in the very turn in which readers begin to see the steps
   */
  write(ops: readonly EngineOp[], shown?: () => void): Promise<void>
  /** Gives back the room of keys in that range that were deleted. Left out where that happens at once. */
  compact?(range: Pick<EngineRange, 'from' | 'to'>): Promise<void>
  /** Calls `listener` for each damaged record, before the reader gets the others. Engines without a disk leave it out. */
  watchDamage?(listener: DamageListener): void
  /** Calls `listener` with a loss found at the start, and after each reopening. */
  watchLoss?(listener: LossListener): void
  /** The reason why it takes no writes, if there is one. */
  readonly trouble?: Trouble | undefined
  /** Calls `listener` at each change of {@link Engine.trouble}. */
  watchTrouble?(listener: TroubleListener): void
  /** Set while the engine is reopened and can't be read; resolves at the end. */
  readonly reopening?: Promise<void> | undefined
  /** Ends it; calling it twice does nothing more. */
  close(): Promise<void>
}

/** The most items in a chunk. */
export const SCAN_CHUNK = 1000

/** All items of a short scan or walk. */
export async function allOf<Item>(chunks: AsyncIterable<readonly Item[]>): Promise<Item[]> {
  const items: Item[] = []
  for await (const chunk of chunks) items.push(...chunk)
  return items
}
