import { firstWhere } from '../../core/binary-search.ts'
import type { Entry } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import type { TimeSlice } from '../../core/time-slice.ts'
import type { Position, PositionOrder } from '../../core/query/query.ts'

/** The order of lists: newest created first, ties by path. */
export function newestFirst(a: Position, b: Position): number {
  if (a.created !== b.created) return a.created > b.created ? -1 : 1
  return a.path < b.path ? -1 : a.path > b.path ? 1 : 0
}

/** The estimated characters that an entry's field names, timestamps and punctuation add to its JSON text. */
const FRAME_CHARACTERS = 90

/** The approximate length of an entry's JSON in a list. */
export function lengthOf(entry: Entry | undefined): number {
  if (entry === undefined) return 0
  const { path, data } = entry
  const indexLength = path.length - path.lastIndexOf('/') - 1
  return path.length + indexLength + data!.length + FRAME_CHARACTERS
}

/** Up to this many entries are inserted or removed one by one; more are handled in one pass over the list. */
const FEW = 8

/** The number of entries sorted or merged before the sort may yield to the event loop. */
const RUN = 1024

/** A sorted list of entries, with lookup by path. Live views use its positions for their JSON patches. */
export class Timeline {
  readonly order: PositionOrder
  /** The approximate length of the list as JSON. */
  characters = 0
  /** The entries in reverse order, so that inserting the newest entry is an append. */
  #entries: Entry[]
  #byPath = new Map<string, Entry>()
  readonly #reversed: PositionOrder

  constructor(entries: readonly Entry[], order: PositionOrder = newestFirst) {
    this.order = order
    this.#reversed = (a, b) => order(b, a)
    this.#entries = [...entries].sort(this.#reversed)
    for (const entry of entries) this.#note(entry)
  }

  /** Builds a sorted list of many entries, using a merge sort that yields to the event loop. */
  static async inTurns(
    entries: readonly Entry[],
    slice: TimeSlice,
    order?: PositionOrder,
  ): Promise<Timeline> {
    const timeline = new Timeline([], order)
    let runs: Entry[][] = []
    for (let from = 0; from < entries.length; from += RUN) {
      const run = entries.slice(from, from + RUN)
      for (const entry of run) timeline.#note(entry)
      runs.push(run.sort(timeline.#reversed))
      if (slice.isOver) await slice.next()
    }
    while (runs.length > 1) {
      const merged: Entry[][] = []
      for (let at = 0; at < runs.length; at += 2) {
        merged.push(await merge(runs[at]!, runs[at + 1] ?? [], timeline.#reversed, slice))
      }
      runs = merged
    }
    timeline.#entries = runs[0] ?? []
    return timeline
  }

  get size(): number {
    return this.#entries.length
  }

  get(path: string): Entry | undefined {
    return this.#byPath.get(path)
  }

  /** Returns a part of the list, like `Array.slice`. */
  slice(from = 0, to = this.size): Entry[] {
    const { size } = this
    return this.#entries.slice(Math.max(0, size - to), Math.max(0, size - from)).reverse()
  }

  /** Removes the entries that match the glob, and returns them. */
  drop(glob: string): Entry[] {
    const [dropped, kept]: [Entry[], Entry[]] = [[], []]
    for (const entry of this.#entries) (matches(glob, entry.path) ? dropped : kept).push(entry)
    this.#entries = kept
    for (const entry of dropped) this.characters -= lengthOf(entry)
    if (kept.length < dropped.length)
      this.#byPath = new Map(kept.map((entry) => [entry.path, entry]))
    else for (const { path } of dropped) this.#byPath.delete(path)
    return dropped
  }

  position(entry: Entry): number {
    return this.#entries.length - 1 - this.#search(entry)
  }

  /** Replaces the listed version of an entry with `entry`. Both versions must sort to the same position. */
  replace(entry: Entry): void {
    this.#entries[this.#search(entry)] = entry
    this.characters -= lengthOf(this.get(entry.path))
    this.#note(entry)
  }

  /** Removes entries. Returns their positions highest first, so that a patch can remove them one after another. */
  remove(entries: readonly Entry[]): number[] {
    const list = this.#entries
    const places = entries.map((entry) => this.#search(entry)).sort((a, b) => a - b)
    const positions = places.map((at) => list.length - 1 - at)
    for (const { path } of entries) this.#byPath.delete(path)
    for (const entry of entries) this.characters -= lengthOf(entry)
    if (places.length <= FEW) for (const at of places.toReversed()) list.splice(at, 1)
    else {
      for (let at = places[0]!, gone = 0; at < list.length; at++) {
        if (at === places[gone]) gone++
        else list[at - gone] = list[at]!
      }
      list.length -= places.length
    }
    return positions
  }

  /** Adds entries and returns their list positions. The result is sorted by position, for building a JSON Patch. */
  add(entries: readonly Entry[]): { entry: Entry; position: number }[] {
    const list = this.#entries
    const sorted = entries.toSorted(this.#reversed)
    const places = sorted.map((entry, before) => this.#search(entry) + before)
    for (const entry of sorted) this.#note(entry)
    if (sorted.length <= FEW) places.forEach((at, n) => list.splice(at, 0, sorted[n]!))
    else {
      for (const entry of sorted) list.push(entry)
      for (let at = list.length - 1, left = sorted.length; left > 0; at--) {
        list[at] = at === places[left - 1] ? sorted[--left]! : list[at - left]!
      }
    }
    return sorted.map((entry, n) => ({ entry, position: list.length - 1 - places[n]! })).reverse()
  }

  #note(entry: Entry): void {
    this.#byPath.set(entry.path, entry)
    this.characters += lengthOf(entry)
  }

  /** Finds the array index of the entry, or its insertion point, by binary search. */
  #search(entry: Entry): number {
    return firstWhere(this.#entries.length, (at) => this.#reversed(this.#entries[at]!, entry) >= 0)
  }
}

async function merge(
  a: Entry[],
  b: Entry[],
  order: PositionOrder,
  slice: TimeSlice,
): Promise<Entry[]> {
  if (b.length === 0 || order(a.at(-1)!, b[0]!) < 0) return a.concat(b)
  const merged: Entry[] = []
  let [left, right] = [0, 0]
  while (left < a.length && right < b.length) {
    merged.push(order(a[left]!, b[right]!) < 0 ? a[left++]! : b[right++]!)
    if (merged.length % RUN === 0 && slice.isOver) await slice.next()
  }
  return merged.concat(a.slice(left), b.slice(right))
}
