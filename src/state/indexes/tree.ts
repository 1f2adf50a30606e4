import { RecordReader, RecordWriter } from './encoding.ts'
import { Page } from './page.ts'

/** The children of each inner page when a tree is put together from its leaves. */
const FAN_OUT = 32

/** Holds the record that the last change replaced or deleted. */
const previous = new RecordWriter()

/** Keeps the compiler from dropping the reads that only load pages. */
const sink = new Int32Array(1)

/**
 * A B+ tree of records in typed arrays. Unlike a tree of objects, it gives the garbage collector little to do, and a
 * search misses the processor's cache only a few times. Snapshots share pages with the tree, which copies a page
 * before changing it. A returned record must be read before the next change.
 */
export class RecordTree {
  size = 0
  /** The length of all records together. */
  words = 0
  #root = emptyPage(0)
  #generation = 0

  /** Puts a tree together from leaves of generation 0, given in order. */
  static of(leaves: readonly Page[]): RecordTree {
    const tree = new RecordTree()
    for (const { count, used } of leaves) {
      tree.size += count
      tree.words += used
    }
    let level = leaves
    while (level.length > 1) {
      const parents: Page[] = []
      for (const [at, page] of level.entries()) {
        if (at % FAN_OUT === 0) parents.push(emptyPage(0, []))
        parents.at(-1)!.adopt(at % FAN_OUT, page)
      }
      level = parents
    }
    tree.#root = level[0] ?? tree.#root
    return tree
  }

  /** A read-only view of the present records. It takes constant time. */
  snapshot(): RecordTree {
    this.#generation++
    const copy = Object.assign(new RecordTree(), { size: this.size, words: this.words })
    copy.#root = this.#root
    return copy
  }

  /** @returns the part of the record behind its key */
  get(key: RecordWriter): RecordReader | undefined {
    let page = this.#root
    while (page.children !== undefined) page = page.children[page.rank(key, true) - 1]!
    const at = page.rank(key, true) - 1
    return at >= 0 && page.beginsWith(at, key) ? page.reader(at, key.keyLength) : undefined
  }

  /**
   * Adds or replaces records, in order. A record that consists of its key only is deleted.
   * @param removed gets the position of each change that removed a record, and that record from behind its key
   */
  apply(records: readonly RecordWriter[], removed?: (at: number, old: RecordReader) => void): void {
    const leaves = this.#leavesOf(records)
    for (let at = 0; at < records.length; at++) {
      const record = records[at]!
      const leaf = leaves[at]!
      const rank = leaf.rank(record, true)
      // An earlier record may have split the leaf. A key between two of its records still belongs there.
      const isLocal = rank > 0 && rank < leaf.count && leaf.hasRoom(record.length)
      const isFound =
        isLocal && leaf.generation === this.#generation
          ? this.#changeLeaf(leaf, rank - 1, record)
          : this.#change(record)
      if (isFound) removed?.(at, new RecordReader(previous.words, record.keyLength))
    }
  }

  /** Iterates from a key on, upwards or downwards. Records that begin with the key come first. */
  *from(key: RecordWriter, isDescending: boolean): Generator<RecordReader> {
    const step = isDescending ? -1 : 1
    const trail: { page: Page; at: number }[] = []
    for (let page: Page | undefined = this.#root; page !== undefined;) {
      const isBefore: boolean = isDescending || page.children !== undefined
      const at: number = page.rank(key, isDescending) - Number(isBefore)
      trail.push({ page, at })
      page = page.children?.[at]
    }
    for (let last = trail.at(-1); last !== undefined; last = trail.at(-1)) {
      const { page, at } = last
      if (at < 0 || at === page.count) {
        trail.pop()
        if (trail.length > 0) trail.at(-1)!.at += step
      } else if (page.children === undefined) {
        last.at += step
        yield page.reader(at)
      } else {
        const child = page.children[at]!
        trail.push({ page: child, at: isDescending ? child.count - 1 : 0 })
      }
    }
  }

  /** Iterates over the leaves in order. */
  *leaves(page = this.#root): Generator<Page> {
    if (page.children !== undefined) for (const child of page.children) yield* this.leaves(child)
    else if (page.count > 0) yield page
  }

  /**
   * Finds the leaves of several keys level by level, and loads them into the processor's cache. The processor overlaps
   * the cache misses of a short loop, while one search after the other waits for each miss.
   */
  #leavesOf(keys: readonly RecordWriter[]): Page[] {
    const pages = keys.map(() => this.#root)
    const ranks = keys.map(() => 0)
    let any = 0
    while (pages[0]?.children !== undefined) {
      for (let at = 0; at < keys.length; at++) {
        const [page, key] = [pages[at]!, keys[at]!]
        // Paths often come in order.
        const isSame = at > 0 && page === pages[at - 1] && page.hasRank(key, ranks[at - 1]!)
        ranks[at] = isSame ? ranks[at - 1]! : page.rank(key, true)
      }
      for (let at = 0; at < keys.length; at++) pages[at] = pages[at]!.children![ranks[at]! - 1]!
      for (let at = 0; at < keys.length; at++) any |= pages[at]!.words[0]!
      for (let at = 0; at < keys.length; at++) {
        if (at === 0 || pages[at] !== pages[at - 1]) any |= pages[at]!.touch()
      }
    }
    sink[0] = any
    return pages
  }

  /** Makes a change that may copy, split or remove pages. Returns true if it removed a record. */
  #change(record: RecordWriter): boolean {
    const root = (this.#root = this.#writable(this.#root))
    const isFound = this.#changeIn(root, record)
    if (root.isOverfull) {
      this.#root = emptyPage(this.#generation, [])
      this.#root.adopt(0, root)
      this.#root.adopt(1, root.split(root.count >> 1))
    } else if (this.size === 0) {
      this.#root = emptyPage(this.#generation)
    }
    return isFound
  }

  #changeIn(page: Page, record: RecordWriter): boolean {
    const at = page.rank(record, true) - 1
    const { children } = page
    if (children === undefined) return this.#changeLeaf(page, at, record)
    const child = (children[at] = this.#writable(children[at]!))
    const isFound = this.#changeIn(child, record)
    if (child.isOverfull) {
      // Ascending keys never return to the first part of the last child, so that part stays nearly full.
      const isLast = at === page.count - 1
      const kept = isLast ? child.count - 1 - (child.count >> 3) : child.count >> 1
      page.adopt(at + 1, child.split(kept))
    } else if (child.count === 0) {
      page.remove(at)
      children.splice(at, 1)
    }
    return isFound
  }

  /** @param at the position of the last record up to the key */
  #changeLeaf(leaf: Page, at: number, record: RecordWriter): boolean {
    const isSet = record.length > record.keyLength
    const isFound = at >= 0 && leaf.beginsWith(at, record)
    if (isFound) leaf.copyTo(previous, at)
    if (isFound && isSet) leaf.replace(at, record.words, record.length)
    else if (isSet) leaf.insert(at + 1, record.words, record.length)
    else if (isFound) leaf.remove(at)
    this.size += Number(isSet) - Number(isFound)
    this.words += (isSet ? record.length : 0) - (isFound ? previous.length : 0)
    return isFound
  }

  #writable(page: Page): Page {
    return page.generation === this.#generation ? page : page.tail(0, this.#generation)
  }
}

function emptyPage(generation: number, children?: Page[]): Page {
  return new Page(new Int32Array(0), 0, generation, children)
}
