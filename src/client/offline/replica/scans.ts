import { BUCKETS } from '../../../core/hash-tree.ts'
import { EVERYTHING } from '../../../core/path.ts'
import { isCovered } from '../../../core/patterns.ts'
import { serial } from '../../../core/serial.ts'
import type { TimeSlice } from '../../../core/time-slice.ts'
import type { Platform } from '../../platform.ts'
import { timeSlice } from '../slices.ts'
import {
  BATCH_BLOCKS,
  findKinds,
  isOtherBlock,
  type Kinds,
  type Line,
  linesIn,
  listBlockKeys,
} from './blocks.ts'
import type { Loaded } from './loaded.ts'
import type { Reading } from './snapshot.ts'
import { areCovered } from './table.ts'

export const ALL_BUCKETS = Array.from({ length: BUCKETS }, (_, bucket) => bucket)

interface Scan {
  /** Undefined for all entries outside the kept globs, which have blocks of their own. */
  readonly glob: string | undefined
  /** The buckets that are left. */
  readonly buckets: Set<number>
  readonly slice: TimeSlice
  /** The globs that were kept during the scan, which loads all entries outside them. Undefined if it skips some. */
  outside: Set<string> | undefined
}

interface ScansHost {
  readonly platform: Platform
  /** Reads at one revision. Resolves to undefined if the table has become whole instead. */
  read<T>(read: (reading: Reading) => Promise<T>): Promise<T | undefined>
  /** @param waste the share of the block's lines that nobody has asked for */
  adopt(lines: readonly Line[], waste: number): void
}

/**
 * Loads the entries of globs by reading whole buckets of blocks. The scans take turns, so that a short one ends soon.
 * Each batch serves them all, since a screen with many lists would otherwise read the same blocks for each.
 */
export class Scans {
  readonly #loaded: Loaded
  readonly #host: ScansHost
  readonly #open = new Set<Scan>()
  readonly #inTurn = serial()

  constructor(loaded: Loaded, host: ScansHost) {
    this.#loaded = loaded
    this.#host = host
  }

  /**
   * Loads the entries of a glob in some buckets. If that takes the other blocks, it loads all of their entries.
   * @param glob undefined for only the other blocks
   */
  async run(buckets: readonly number[], glob: string | undefined): Promise<void> {
    const outside = buckets === ALL_BUCKETS ? new Set<string>() : undefined
    const slice = timeSlice(this.#host.platform)
    const scan: Scan = { glob, buckets: new Set(buckets), slice, outside }
    this.#open.add(scan)
    try {
      while (scan.buckets.size > 0) {
        const isPartial = await this.#inTurn(() => this.#step(scan))
        if (!isPartial) return
      }
    } finally {
      this.#open.delete(scan)
    }
    if (scan.outside?.size) this.#loaded.outside ??= [...scan.outside]
  }

  /** Reads as many of the first buckets as fill one batch. */
  async readBatch(reading: Reading, buckets: readonly number[], glob: string | undefined) {
    const { kept = [EVERYTHING], directory, row } = reading
    const kinds = findScannedKinds(glob, kept)
    const { outside } = this.#loaded
    const unread = { ...kinds, other: kinds.other && !(outside && areCovered(outside, kept)) }
    const keys: string[] = []
    let count = 0
    while (count < buckets.length && keys.length < BATCH_BLOCKS)
      keys.push(...listBlockKeys(directory.blocks, buckets[count++]!, unread))
    const rows = (await Promise.all(keys.map(row))).filter((each) => each !== undefined)
    return { buckets: buckets.slice(0, count), rows, kept, kinds }
  }

  /** Loads the next batch of a scan. Resolves to false if the table has become whole instead. */
  async #step(lead: Scan): Promise<boolean> {
    const loaded = this.#loaded
    for (const bucket of lead.buckets) if (loaded.buckets.has(bucket)) lead.buckets.delete(bucket)
    if (lead.buckets.size === 0) return true
    const buckets = [...lead.buckets]
    const batch = await this.#host.read((reading) => this.readBatch(reading, buckets, lead.glob))
    if (batch === undefined) return false
    const served = [...this.#open].filter((scan) => {
      const { main, other } = findScannedKinds(scan.glob, batch.kept)
      const hasKinds = (batch.kinds.main || !main) && (batch.kinds.other || !other)
      return hasKinds && batch.buckets.some((bucket) => scan.buckets.has(bucket))
    })
    const globs = served.flatMap(({ glob }) => glob ?? [])
    const isForAll = globs.includes(EVERYTHING)
    await lead.slice.each(batch.rows, (row) => {
      const lines = linesIn(row)
      const isWanted = isForAll || isOtherBlock(row.pattern)
      const wanted = isWanted ? lines : lines.filter(([path]) => isCovered(path, globs))
      this.#host.adopt(wanted, 1 - wanted.length / lines.length)
    })
    if (isForAll) for (const bucket of batch.buckets) loaded.buckets.add(bucket)
    for (const scan of served) {
      for (const bucket of batch.buckets) scan.buckets.delete(bucket)
      if (!batch.kinds.other) scan.outside = undefined
      for (const glob of batch.kept) scan.outside?.add(glob)
    }
    return true
  }
}

function findScannedKinds(glob: string | undefined, kept: readonly string[]): Kinds {
  return glob ? findKinds([glob], kept) : { main: false, other: true }
}
