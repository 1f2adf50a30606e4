import { firstWhere } from '../../core/binary-search.ts'
import type { RecordWriter } from './encoding.ts'
import { FRESH, Page } from './page.ts'

/** The size of an index page, in 32-bit words. A page is larger only if a single record needs more room. */
const PAGE_WORDS = 8192

/** A run of the LSM tree: a sorted, immutable sequence of records with distinct keys. */
export class Run {
  readonly pages: readonly Page[]
  readonly count: number = 0
  readonly words: number = 0
  readonly tombstones: number
  /** For each page of this sorted run, the total number of records in all earlier pages. */
  readonly #offsets: number[] = []

  constructor(pages: readonly Page[], tombstones = 0) {
    this.pages = pages
    this.tombstones = tombstones
    for (const { count, length } of pages) {
      this.#offsets.push(this.count)
      this.count += count
      this.words += length
    }
  }

  /** Sorts a write buffer into a run of the LSM tree. Of several records with one key, the last is kept. */
  static sorted(page: Page): Run {
    const order = Array.from({ length: page.count }, (_, at) => at)
    order.sort((a, b) => page.compare(a, page, b))
    const builder = new RunBuilder(page.length)
    for (let n = 0; n < order.length; n++) {
      const oldest = order[n]!
      while (n + 1 < order.length && page.compare(oldest, page, order[n + 1]!) === 0) n++
      builder.add(page, order[n]!, page.freshness(oldest))
    }
    return builder.finish()
  }

  /** Returns a cursor at the first record at or past `key` in the scan direction. `key` may be just a prefix. */
  seek(key: RecordWriter, isDescending: boolean): Cursor {
    const [number, rank] = this.#locate(key, isDescending)
    const cursor = new Cursor(this.pages, number, isDescending ? rank : rank - 1)
    cursor.move(isDescending ? -1 : 1)
    return cursor
  }

  /** Counts the records that sort before `key`. With `isInclusive`, also counts records that start with `key`. */
  rank(key: RecordWriter, isInclusive: boolean): number {
    const [number, rank] = this.#locate(key, isInclusive)
    return this.#offsets[number]! + rank
  }

  #locate(key: RecordWriter, isInclusive: boolean): [page: number, rank: number] {
    const { pages } = this
    const limit = isInclusive ? 1 : 0
    const before = firstWhere(pages.length, (at) => pages[at]!.compareTo(0, key) >= limit)
    const number = Math.max(0, before - 1)
    const page = pages[number]!
    return [number, firstWhere(page.count, (at) => page.compareTo(at, key) >= limit)]
  }
}

/** An iterator over the records of a sorted run, in either direction. */
export class Cursor {
  /** The page that holds the cursor's current record; undefined once the cursor has passed either end. */
  page: Page | undefined
  at: number
  readonly #pages: readonly Page[]
  #pageNumber: number

  constructor(pages: readonly Page[], number = 0, at = 0) {
    this.#pages = pages
    this.#pageNumber = number
    this.page = pages[number]
    this.at = at
  }

  /** Moves one record forwards or backwards. Returns false at the end of the run. */
  move(step: 1 | -1): boolean {
    this.at += step
    if (this.at >= 0 && this.at < this.page!.count) return true
    this.page = this.#pages[(this.#pageNumber += step)]
    this.at = step === 1 ? 0 : (this.page?.count ?? 0) - 1
    return this.page !== undefined
  }
}

/** Iterates over several sorted runs as one. For a key in several runs, the newest run's record wins. */
export class MergedCursor {
  page!: Page
  at = 0
  /** A flag, set if no run of the LSM tree older than the merged ones has the current key. */
  freshness = 0
  #cursors: Cursor[]
  readonly #step: 1 | -1

  /** @param cursors one for each run, oldest run first */
  constructor(cursors: readonly Cursor[], step: 1 | -1) {
    this.#cursors = cursors.filter((cursor) => !isEnded(cursor))
    this.#step = step
  }

  /** Moves to the next key. Returns false at the end. */
  next(): boolean {
    const cursors = this.#cursors
    const step = this.#step
    let next = cursors[0]
    if (next === undefined) return false
    let isTied = false
    for (let n = 1; n < cursors.length; n++) {
      const cursor = cursors[n]!
      const order = next.page!.compare(next.at, cursor.page!, cursor.at)
      if (order === -step) continue
      isTied = order === 0
      next = cursor
    }
    this.page = next.page!
    this.at = next.at
    this.freshness = this.page.freshness(this.at)
    if (!isTied && next.move(step)) return true
    for (let n = cursors.length - 1; isTied && n >= 0; n--) {
      const cursor = cursors[n]!
      if (this.page.compare(this.at, cursor.page!, cursor.at) !== 0) continue
      this.freshness = cursor.page!.freshness(cursor.at)
      cursor.move(step)
    }
    if (cursors.some(isEnded)) this.#cursors = cursors.filter((cursor) => !isEnded(cursor))
    return true
  }
}

/** A compaction of adjacent runs into one. It works in steps, so that large runs don't block the event loop. */
export class Merge {
  readonly runs: readonly Run[]
  readonly #cursor: MergedCursor
  readonly #builder: RunBuilder

  constructor(runs: readonly Run[]) {
    this.runs = runs
    this.#cursor = new MergedCursor(
      runs.map(({ pages }) => new Cursor(pages)),
      1,
    )
    this.#builder = new RunBuilder(runs.reduce((sum, { words }) => sum + words, 0))
  }

  /** Advances the merge of sorted LSM runs by at most `records` records. Returns the merged run when done. */
  step(records: number): Run | undefined {
    const cursor = this.#cursor
    for (let left = records; left > 0; left--) {
      if (!cursor.next()) return this.#builder.finish()
      this.#builder.add(cursor.page, cursor.at, cursor.freshness)
    }
    return undefined
  }
}

/** Builds a run (a sorted, immutable sequence of LSM tree records) page by page. */
class RunBuilder {
  readonly #pages: Page[] = []
  #page: Page | undefined
  /** An upper bound on the size of the records still to be added, in 32-bit words. Used to size the next page. */
  #remainingWords: number
  #tombstones = 0

  constructor(words: number) {
    this.#remainingWords = words
  }

  add(source: Page, at: number, freshness: number): void {
    if (source.isTombstone(at)) {
      if (freshness === FRESH) return
      this.#tombstones++
    }
    if (this.#page?.copy(source, at, freshness) === true) return
    this.#remainingWords -= this.#page?.length ?? 0
    const needed = source.start(at + 1) - source.start(at) + 1
    this.#page = new Page(
      new Int32Array(Math.max(needed, Math.min(this.#remainingWords, PAGE_WORDS))),
    )
    this.#pages.push(this.#page)
    this.#page.copy(source, at, freshness)
  }

  finish(): Run {
    return new Run(this.#pages, this.#tombstones)
  }
}

function isEnded({ page }: Cursor): boolean {
  return page === undefined
}
