import { sizeOf } from '../../core/entry.ts'
import { type Held, visible } from '../held.ts'
import type { RangeDelete } from '../range-delete.ts'
import type { Change, Writer } from '../store.ts'

/** An entry with merged members is slow to make, so it counts so many times and ends its group early. */
const MERGED_WEIGHT = 128

/** The entries of a group before they are durable. */
export class Staging {
  /** The last record of each path that changed. */
  readonly records = new Map<string, Held>()
  /** Tombstones that are durable and are to go, and that nothing has taken the place of. */
  readonly collected = new Map<string, Held>()
  readonly changes: Change[] = []
  /** Range deletes whose tombstones are not all written, those of this group at the end. */
  rangeDeletes: readonly RangeDelete[]
  /** The newest sequence number. */
  seq: number
  /** Characters of paths and data that were taken in. */
  characters = 0
  /** The writer of the changes that come now, if the write names one. */
  by: Writer | undefined
  /** The state when the request under way began. */
  #before: { seq: number; characters: number; changes: number; ranges: readonly RangeDelete[] }
  /** Records that this request replaced, the first change first. */
  #replaced: [staged: Map<string, Held>, path: string, before: Held | undefined][] = []

  constructor(seq: number, rangeDeletes: readonly RangeDelete[]) {
    this.seq = seq
    this.rangeDeletes = rangeDeletes
    this.#before = { seq, characters: 0, changes: 0, ranges: rangeDeletes }
  }

  /** Takes a record as the newest one of its path, in the place of `old`. */
  record(held: Held, old: Held | undefined): void {
    const { entry, seq, from } = held
    const { path } = entry
    this.#set(this.records, path, held)
    if (this.collected.size > 0 && this.collected.has(path)) {
      this.#set(this.collected, path, undefined)
    }
    const change = { seq, entry, before: visible(old), after: visible(held), from }
    this.changes.push(this.by === undefined ? change : { ...change, by: this.by })
    this.characters += sizeOf(entry) * (entry.members === undefined ? 1 : MERGED_WEIGHT)
  }

  /** Changes the metadata of a record without a change in the feed. */
  restate(path: string, held: Held): void {
    this.#set(this.records, path, held)
  }

  /** Takes a durable tombstone as one that is to go. */
  collect(held: Held): void {
    this.#set(this.collected, held.entry.path, held)
  }

  /** Begins a request, which {@link Staging.undo} can take back. */
  begin(): void {
    const before = this.#before
    before.seq = this.seq
    before.characters = this.characters
    before.changes = this.changes.length
    before.ranges = this.rangeDeletes
    this.by = undefined
    if (this.#replaced.length > 0) this.#replaced = []
  }

  /** Takes back all that the request under way has changed. */
  undo(): void {
    for (const [staged, path, before] of this.#replaced.reverse()) put(staged, path, before)
    this.seq = this.#before.seq
    this.characters = this.#before.characters
    this.changes.length = this.#before.changes
    this.rangeDeletes = this.#before.ranges
  }

  #set(staged: Map<string, Held>, path: string, held: Held | undefined): void {
    this.#replaced.push([staged, path, staged.get(path)])
    put(staged, path, held)
  }
}

function put(staged: Map<string, Held>, path: string, held: Held | undefined): void {
  if (held === undefined) staged.delete(path)
  else staged.set(path, held)
}
