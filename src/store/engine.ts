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
  /** True goes from the last key to the first one; only stores ask for it. Default false. */
  readonly reverse?: boolean
  /** True lets an engine leave the values empty. */
  readonly keysOnly?: boolean
  /** Is told of records in that range that are left out because they are damaged. */
  readonly damaged?: DamageListener | undefined
}

/** The reason why an engine takes no writes. Reads go on, and it tries by itself to recover. */
export interface Trouble {
  /** `full`: the disk is, and deletes are taken; `failed`: no write is. */
  readonly kind: 'full' | 'failed'
  readonly why: string
}

/** Is told what keeps an engine from taking writes, or undefined once nothing does. */
export type TroubleListener = (trouble: Trouble | undefined) => void

/** Is told the key of a record whose checksum does not hold. */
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

/** Is told of acknowledged writes that are missing. */
export type LossListener = (loss: Loss) => void

/**
 * The port to an ordered key-value engine: what a store needs of a disk.
 *
 * Keys are ASCII text in code-unit order. Readers see what the last *completed* write left, never one that
 * is still on its way to the disk. The store has at most one write under way at a time.
 */
export interface Engine {
  /** False if what it holds goes with the process. */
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
  /**
   * Has `listener` told, before the reader gets its answer, of each record that is damaged: readers get the others only.
   * Left out by an engine whose records don't lie on a disk.
   */
  watchDamage?(listener: DamageListener): void
  /** Has `listener` told of writes that were missing when it was opened: at once, and if it is opened anew. */
  watchLoss?(listener: LossListener): void
  /** The reason why it takes no writes, if there is one. */
  readonly trouble?: Trouble | undefined
  /** Has `listener` told of each change of {@link Engine.trouble}. */
  watchTrouble?(listener: TroubleListener): void
  /** For the moment in which it is opened anew, and can't be read: resolves at its end. */
  readonly reopening?: Promise<void> | undefined
  /** Ends it; calling it twice does nothing more. */
  close(): Promise<void>
}

/** How many items a scan hands over at once. */
export const SCAN_CHUNK = 1000

/** All items of a short scan or walk. */
export async function allOf<Item>(chunks: AsyncIterable<readonly Item[]>): Promise<Item[]> {
  const items: Item[] = []
  for await (const chunk of chunks) items.push(...chunk)
  return items
}
