import type { RecordReader, RecordWriter } from './encoding.ts'
import { FRESH, Page } from './page.ts'
import { Merge, MergedCursor, Run } from './run.ts'

/** The size of the write buffer, in 32-bit words. */
const BUFFER_WORDS = 8192

/**
 * The compaction trigger of the LSM tree: a run is merged with all newer runs once they have this many times its
 * records. A higher ratio means less copying, but slower reads.
 */
const SIZE_RATIO = 3

/** A tombstone counts as this many records towards triggering a full compaction, since tombstones slow reads. */
const TOMBSTONE_WEIGHT = 8

/** The records that a compaction merges for each record flushed. With this pace, a flush takes about 1 ms. */
const MERGE_SPEED = 24
const MIN_MERGE_STEP = 1024

/**
 * An in-memory log-structured merge tree. Writes append to a buffer, and compactions access memory sequentially. By
 * contrast, a B-tree of a million keys would cause a dozen cache misses per write. A read searches all sorted runs, of
 * which there are few.
 */
export class RecordTree {
  /** The sorted runs of the LSM tree, oldest first. */
  readonly #runs: Run[]
  /** The LSM tree's compactions in progress, ordered by the age of their input runs, oldest first. */
  #merges: Merge[] = []
  #buffer: Page | undefined

  constructor(runs: readonly Run[] = []) {
    this.#runs = [...runs]
  }

  /** The size of the tree in 32-bit words, including replaced records and tombstones. */
  get words(): number {
    let words = this.#buffer?.length ?? 0
    for (const run of this.#runs) words += run.words
    return words
  }

  /** Flushes the write buffer and returns the LSM tree's sorted runs. Runs are immutable, so they can be shared. */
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

  /** Looks a key up, and returns a reader of the record's value; undefined if there is no such record. */
  get(key: RecordWriter): RecordReader | undefined {
    const runs = this.runs()
    for (let n = runs.length - 1; n >= 0; n--) {
      const { page, at } = runs[n]!.seek(key, false)
      if (page?.compareTo(at, key) !== 0) continue
      return page.isTombstone(at) ? undefined : page.reader(at, key.keyLength)
    }
    return undefined
  }

  /** Tells if a record with the prefix `key` passes a test. `visit` gets a reader positioned after the prefix. */
  some(key: RecordWriter, visit: (record: RecordReader) => boolean): boolean {
    const cursors = this.runs().map((run) => run.seek(key, false))
    const cursor = new MergedCursor(
      cursors.filter(({ page, at }) => page?.compareTo(at, key) === 0),
      1,
    )
    while (cursor.next() && cursor.page.compareTo(cursor.at, key) === 0) {
      const { page, at } = cursor
      if (!page.isTombstone(at) && visit(page.reader(at, key.keyLength))) return true
    }
    return false
  }

  /** Estimates the number of records before a key. Tombstones and replaced records are counted too. */
  rank(key: RecordWriter, isInclusive: boolean): number {
    return this.runs().reduce((sum, run) => sum + run.rank(key, isInclusive), 0)
  }

  /** Iterates over the records in either direction, starting at `key`. A key prefix is also a valid start. */
  *from(key: RecordWriter, isDescending: boolean): Generator<RecordReader> {
    const cursors = this.runs().map((run) => run.seek(key, isDescending))
    const cursor = new MergedCursor(cursors, isDescending ? -1 : 1)
    while (cursor.next()) {
      if (!cursor.page.isTombstone(cursor.at)) yield cursor.page.reader(cursor.at)
    }
  }

  /** Turns the write buffer into a sorted run, and advances compactions. Reads call it too, in case writes stop. */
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

  /** Starts compacting the newest sorted runs if they have grown large enough. Skips runs already in compaction. */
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
