import { sizeOf } from '../../core/entry.ts'
import type { Overwrite } from '../../core/merge/merge.ts'
import type { HistoryChange } from '../history/change.ts'
import type { EngineOp } from '../engine.ts'
import type { Delay } from '../entry-store.ts'
import { type StoredVersion, visible } from '../stored-version.ts'
import type { RangeDelete } from '../range-delete.ts'
import type { Change, Withheld, Writer } from '../store.ts'

/** The number of changes at which a group commit is full. */
const FULL_CHANGES = 5000
const FULL_CHARACTERS = 2 * 1024 * 1024

/** To bound memory, a group commit takes no more requests after reading this many characters of entries. */
const FULL_LOADED = 16 * 1024 * 1024

/** The uncommitted changes of a group commit. A request that throws is rolled back. */
export class Staging {
  /** The last record of each changed path. */
  readonly records = new Map<string, StoredVersion>()
  /** Tombstones that this commit garbage-collects, by path. */
  readonly collected = new Map<string, StoredVersion>()
  /** Metadata by storage key; an operation without a value deletes its key. */
  readonly metadata = new Map<string, EngineOp>()
  readonly changes: Change[] = []
  readonly history: HistoryChange[] = []
  /** The range deletes whose tombstones are not all written, oldest first. Includes those of this commit. */
  rangeDeletes: readonly RangeDelete[]
  /** The store's newest sequence number after this commit. */
  seq: number
  epoch: string
  /** The size of this commit in characters. Each change counts its new or its old entry, whichever is larger. */
  characters = 0
  /** The size of the stored entries that were read. They stay in memory until the commit ends. */
  loaded = 0
  /** The total size of the entries that this group commit had read before the current request began. */
  protected loadedBefore = 0
  protected readonly withheld: Withheld[] = []
  protected readonly overwrites: Overwrite[] = []
  /** The principal of the current write, if known. */
  protected by: Writer | undefined
  /** The work of listeners that the answers wait for. */
  readonly delays: Promise<void>[] = []
  readonly #callbacks: (() => void)[] = []
  #undoLog: [map: Map<string, unknown>, key: string, before: unknown][] = []
  readonly #lists = [this.changes, this.history, this.withheld, this.overwrites, this.#callbacks]

  constructor(seq: number, epoch: string, rangeDeletes: readonly RangeDelete[]) {
    this.seq = seq
    this.epoch = epoch
    this.rangeDeletes = rangeDeletes
  }

  get isEmpty(): boolean {
    const keys = this.records.size + this.collected.size + this.metadata.size
    return keys + this.history.length + this.withheld.length + this.overwrites.length === 0
  }

  get isFull(): boolean {
    return this.changes.length >= FULL_CHANGES || this.characters >= FULL_CHARACTERS || this.isHeavy
  }

  /** True once this commit has loaded so much stored data into memory that it should take no more changes. */
  get isHeavy(): boolean {
    return this.loaded >= FULL_LOADED
  }

  /** Begins a request. Returns a function that undoes all that it stages. */
  savepoint(): () => void {
    const { seq, epoch, characters, rangeDeletes } = this
    const lengths = this.#lists.map((list) => list.length)
    this.#undoLog = []
    this.by = undefined
    this.loadedBefore = this.loaded
    return () => {
      for (const [map, key, before] of this.#undoLog.reverse()) put(map, key, before)
      this.#lists.forEach((list, at) => (list.length = lengths[at]!))
      Object.assign(this, { seq, epoch, characters, rangeDeletes })
    }
  }

  keep(op: EngineOp): void {
    this.set(this.metadata, op.key, op)
  }

  kept(prefix: string): string[] {
    const ops = [...this.metadata.values()]
    return ops.flatMap(({ key, value }) => (value && key.startsWith(prefix) ? key : []))
  }

  /** Runs `callback` after the commit, before any listener. */
  afterwards(callback: () => void): void {
    this.#callbacks.push(callback)
  }

  readonly delay: Delay = (work) => void this.delays.push(work)

  finish(): void {
    for (const callback of this.#callbacks) callback()
  }

  /** Adds a path's new record to the pending commit, and lists the change for the change feed. */
  protected record(stored: StoredVersion, old: StoredVersion | undefined): void {
    const { entry, seq, from } = stored
    this.set(this.records, entry.path, stored)
    if (this.isCollected(entry.path)) this.set(this.collected, entry.path, undefined)
    const change = { seq, entry, before: visible(old), after: visible(stored), from }
    this.changes.push(this.by === undefined ? change : Object.assign(change, { by: this.by }))
    this.characters += Math.max(sizeOf(entry), old === undefined ? 0 : sizeOf(old.entry))
  }

  protected isCollected(path: string): boolean {
    return this.collected.size > 0 && this.collected.has(path)
  }

  /** Sets a key in a map of uncommitted changes (undefined deletes it), and logs the old value for rollback. */
  protected set<Value>(map: Map<string, Value>, key: string, value: Value | undefined): void {
    this.#undoLog.push([map, key, map.get(key)])
    put(map, key, value)
  }
}

function put<Value>(map: Map<string, Value>, key: string, value: Value | undefined): void {
  if (value === undefined) map.delete(key)
  else map.set(key, value)
}
