import type { RecordWriter } from './encoding.ts'
import { FRESH, Page } from './page.ts'

/** The size of a page, unless one record needs more. */
const PAGE_WORDS = 8192

/** A sorted, immutable sequence of records with distinct keys. */
export class Run {
  readonly pages: readonly Page[]
  readonly count: number = 0
  readonly words: number = 0
  readonly tombstones: number
  /** The number of records before each page. */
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

  /** Sorts the records of a page. Of records with one key, the last counts. */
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

  /** A cursor at the first record from the key on, in its direction. Records that begin with the key are included. */
  seek(key: RecordWriter, isDescending: boolean): Cursor {
    const [number, rank] = this.#locate(key, isDescending)
    const cursor = new Cursor(this.pages, number, isDescending ? rank : rank - 1)
    cursor.move(isDescending ? -1 : 1)
    return cursor
  }

  /** The number of records before the key. Records that begin with the key count only if `isInclusive`. */
  rank(key: RecordWriter, isInclusive: boolean): number {
    const [number, rank] = this.#locate(key, isInclusive)
    return this.#offsets[number]! + rank
  }

  #locate(key: RecordWriter, isInclusive: boolean): [page: number, rank: number] {
    const { pages } = this
    const limit = isInclusive ? 1 : 0
    const before = countWhile(pages.length, (at) => pages[at]!.compareTo(0, key) < limit)
    const number = Math.max(0, before - 1)
    const page = pages[number]!
    return [number, countWhile(page.count, (at) => page.compareTo(at, key) < limit)]
  }
}

/** A position in a run. */
export class Cursor {
  /** Undefined once the cursor has left the run. */
  page: Page | undefined
  at: number
  readonly #pages: readonly Page[]
  #number: number

  constructor(pages: readonly Page[], number = 0, at = 0) {
    this.#pages = pages
    this.#number = number
    this.page = pages[number]
    this.at = at
  }

  /** @returns false at the end of the run */
  move(step: 1 | -1): boolean {
    this.at += step
    if (this.at >= 0 && this.at < this.page!.count) return true
    this.page = this.#pages[(this.#number += step)]
    this.at = step === 1 ? 0 : (this.page?.count ?? 0) - 1
    return this.page !== undefined
  }
}

/** Reads several runs as one. Of records with one key, it shows the record of the newest run. */
export class MergedCursor {
  page!: Page
  at = 0
  /** The freshness of the oldest record with the current key. */
  freshness = 0
  #cursors: Cursor[]
  readonly #step: 1 | -1

  /** @param cursors that of the oldest run first */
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

/** Merges adjacent runs in steps, so that large runs don't block the event loop. */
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

  /** Merges up to this many records. Returns the result once it is complete. */
  step(records: number): Run | undefined {
    const cursor = this.#cursor
    for (let left = records; left > 0; left--) {
      if (!cursor.next()) return this.#builder.finish()
      this.#builder.add(cursor.page, cursor.at, cursor.freshness)
    }
    return undefined
  }
}

/** Fills the pages of a new run. */
class RunBuilder {
  readonly #pages: Page[] = []
  #page: Page | undefined
  /** An upper bound of the words that are still to come. */
  #left: number
  #tombstones = 0

  constructor(words: number) {
    this.#left = words
  }

  add(source: Page, at: number, freshness: number): void {
    if (source.isTombstone(at)) {
      if (freshness === FRESH) return
      this.#tombstones++
    }
    if (this.#page?.copy(source, at, freshness) === true) return
    this.#left -= this.#page?.length ?? 0
    const needed = source.start(at + 1) - source.start(at) + 1
    this.#page = new Page(new Int32Array(Math.max(needed, Math.min(this.#left, PAGE_WORDS))))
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

/** The number of positions from 0 on that pass a test. No later position may pass it. */
function countWhile(length: number, passes: (at: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >> 1
    if (passes(middle)) low = middle + 1
    else high = middle
  }
  return low
}
