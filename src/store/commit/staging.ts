import { sizeOf } from '../../core/entry.ts'
import { type Held, visible } from '../held.ts'
import type { RangeDelete } from '../range-delete.ts'
import type { Change, Writer } from '../store.ts'

/** Size multiplier for entries merged field by field. They are slow to build, so fewer should fit into one commit. */
const MERGED_WEIGHT = 128

/** The uncommitted entries of a group commit. */
export class Staging {
  /** The last record of each path that changed. */
  readonly records = new Map<string, Held>()
  /** Stored tombstones that this commit garbage-collects, by path. */
  readonly collected = new Map<string, Held>()
  readonly changes: Change[] = []
  /** Range deletes with tombstones still to write, oldest first, including this commit's. */
  rangeDeletes: readonly RangeDelete[]
  /** The newest sequence number. */
  seq: number
  /** The size of the staged paths and data, in characters. */
  characters = 0
  /** The principal of the current write, if known. */
  by: Writer | undefined
  /** Savepoint for rolling back the current request. */
  #before: { seq: number; characters: number; changes: number; ranges: readonly RangeDelete[] }
  /** Undo log of the current request, oldest change first. */
  #replaced: [staged: Map<string, Held>, path: string, before: Held | undefined][] = []

  constructor(seq: number, rangeDeletes: readonly RangeDelete[]) {
    this.seq = seq
    this.rangeDeletes = rangeDeletes
    this.#before = { seq, characters: 0, changes: 0, ranges: rangeDeletes }
  }

  /** Stages a record as the newest of its path, replacing `old`. */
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

  /** Stages the removal of a stored tombstone. */
  collect(held: Held): void {
    this.#set(this.collected, held.entry.path, held)
  }

  /** Sets a savepoint for {@link Staging.undo}. */
  begin(): void {
    const before = this.#before
    before.seq = this.seq
    before.characters = this.characters
    before.changes = this.changes.length
    before.ranges = this.rangeDeletes
    this.by = undefined
    if (this.#replaced.length > 0) this.#replaced = []
  }

  /** Rolls back the current request's changes. */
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
