import type { RecordReader, RecordWriter } from './encoding.ts'
import { FRESH, Page } from './page.ts'
import { Merge, MergedCursor, Run } from './run.ts'

/** The size of the buffer for new records. */
const BUFFER_WORDS = 8192

/**
 * A run is merged with all newer runs once they are this many times its size. A higher ratio saves copies, but slows
 * reads. The oldest run has the ratio 1, which bounds the memory of replaced records.
 */
const SIZE_RATIO = 3

/** Against the oldest run, a tombstone counts as this many records, since reads have to skip it until that merge. */
const TOMBSTONE_WEIGHT = 8

/** At a flush, each merge handles this many records per flushed one: about a millisecond for a full buffer. */
const MERGE_SPEED = 24
const MIN_MERGE_STEP = 1024

/**
 * A log-structured merge tree in memory. A write appends to a buffer, and merges read and write in sequence. A B-tree
 * of a million keys would wait for main memory a dozen times in each write. A read searches each of the few runs.
 */
export class RecordTree {
  /** The oldest run comes first. */
  readonly #runs: Run[]
  /** The unfinished merges, that of the oldest runs first. */
  #merges: Merge[] = []
  #buffer: Page | undefined

  constructor(runs: readonly Run[] = []) {
    this.#runs = [...runs]
  }

  /** The length of all records and slots, including hidden ones. */
  get words(): number {
    let words = this.#buffer?.length ?? 0
    for (const run of this.#runs) words += run.words
    return words
  }

  /** The runs with all records so far. A tree of these runs is a snapshot. */
  runs(): readonly Run[] {
    this.#flush()
    return this.#runs
  }

  /**
   * Sets a record, or deletes it if the record consists of its key only.
   * @param exists must be true exactly if the tree has a record with this key
   */
  write(record: RecordWriter, exists: boolean): void {
    const freshness = exists ? 0 : FRESH
    if (this.#buffer?.add(record, freshness) === true) return
    this.#flush()
    if ((this.#buffer?.words.length ?? 0) <= record.length) {
      this.#buffer = new Page(new Int32Array(Math.max(BUFFER_WORDS, record.length + 1)))
    }
    this.#buffer!.add(record, freshness)
  }

  /** @returns the part of the record behind its key */
  get(key: RecordWriter): RecordReader | undefined {
    const runs = this.runs()
    for (let n = runs.length - 1; n >= 0; n--) {
      const { page, at } = runs[n]!.seek(key, false)
      if (page?.compareTo(at, key) !== 0) continue
      return page.isTombstone(at) ? undefined : page.reader(at, key.keyLength)
    }
    return undefined
  }

  /** Like {@link Run.rank}. It counts tombstones and hidden records too, so it serves only for estimates. */
  rank(key: RecordWriter, isInclusive: boolean): number {
    return this.runs().reduce((sum, run) => sum + run.rank(key, isInclusive), 0)
  }

  /** Iterates from a key on, upwards or downwards. Records that begin with the key come first. */
  *from(key: RecordWriter, isDescending: boolean): Generator<RecordReader> {
    const cursors = this.runs().map((run) => run.seek(key, isDescending))
    const cursor = new MergedCursor(cursors, isDescending ? -1 : 1)
    while (cursor.next()) {
      if (!cursor.page.isTombstone(cursor.at)) yield cursor.page.reader(cursor.at)
    }
  }

  /** Turns the buffer into a run, and advances the merges. Reads do so too, since writes may have ended. */
  #flush(): void {
    const count = this.#buffer?.count ?? 0
    if (count > 0) {
      const added = Run.sorted(this.#buffer!)
      this.#buffer!.count = 0
      if (added.count > 0) this.#runs.push(added)
      this.#startMerge()
    }
    if (this.#merges.length === 0) return
    this.#merges = this.#merges.filter((merge) => {
      const merged = merge.step(Math.max(MIN_MERGE_STEP, MERGE_SPEED * count))
      if (merged === undefined) return true
      const at = this.#runs.indexOf(merge.runs[0]!)
      this.#runs.splice(at, merge.runs.length, ...(merged.count > 0 ? [merged] : []))
      return false
    })
  }

  /** Starts to merge as many of the newest runs as are due, apart from the runs of other merges. */
  #startMerge(): void {
    const runs = this.#runs
    const lastBusy = this.#merges.at(-1)?.runs.at(-1)
    let first: number | undefined
    let newer = 0
    let weighted = 0
    for (let at = runs.length - 1; at >= 0 && runs[at] !== lastBusy; at--) {
      const { count, tombstones } = runs[at]!
      if (at === 0 ? weighted >= count : newer >= SIZE_RATIO * count) first = at
      newer += count
      weighted += count + (TOMBSTONE_WEIGHT - 1) * tombstones
    }
    if (first !== undefined) this.#merges.push(new Merge(runs.slice(first)))
  }
}
