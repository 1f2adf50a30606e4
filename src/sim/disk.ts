import { readEntry, readTuple, unpack } from '../core/codec.ts'
import type { Entry } from '../core/entry.ts'
import type { DamageListener, Loss, Trouble, TroubleListener } from '../store/engine.ts'
import { unpackIdentity } from '../store/epochs/identity.ts'
import { type StoredVersion, visible } from '../store/stored-version.ts'
import { versionKey, IDENTITY_KEY, withheldKey } from '../store/layout.ts'
import { MemoryEngine } from '../store/memory.ts'
import { deletedBy } from '../store/range-delete.ts'
import { isVersionStep, type StoreEngine, type StoreStep } from '../store/store-engine.ts'
import type { Process } from './process.ts'
import type { Random } from './random.ts'
import { effectiveRecord, storedBy, rangeDeletes } from './records.ts'

export interface DiskOptions {
  /** Range of the duration of a write, including its fsync. */
  readonly writeMs: readonly [low: number, high: number]
  /** Range of the time needed to read one chunk of a scan. */
  readonly scanMs: readonly [low: number, high: number]
  /** The maximum number of records that a scan of the simulated disk returns in one chunk. */
  readonly chunk: number
  /** True makes some entries count as long, so that their commits run in stages and are overtaken. Default false. */
  readonly hasLong?: boolean
  /**
   * Maximum number of recent writes that a simulated power cut can lose. A copy of the disk is kept for each of them,
   * so a lower number is faster. Default 8.
   */
  readonly tailWrites?: number
}

export interface SimulatedEngine extends StoreEngine {
  /** Reads the entry at a path even if it is corrupt, as a store without checksums would. */
  unchecked(path: string): StoredVersion | undefined
}

/** Failure modes of a write. */
export type DiskFault =
  /** The disk write fails and stores nothing. Later writes may succeed. */
  | 'write'
  /**
   * The fsync fails. The write may or may not survive a restart, and all writes fail until then.
   */
  | 'sync'
  /** The write is interrupted. Reopening the disk shows whether it was stored; it is never stored in part. */
  | 'partial'

/** Range of the time needed to reopen a disk after an interrupted write, in milliseconds. */
const REOPEN_MS = [50, 3000] as const

/** Probability that an interrupted write was stored after all. */
const WHOLE_RATE = 0.3

/** Maximum number of recent writes lost in a power cut by a disk that ignores fsync. */
const MAX_TAIL = 8

/** The length that some disks claim for half of their entries, so that requests for those count as heavy. */
const LONG = 2 * 1024 * 1024

interface Health {
  trouble: Trouble | undefined
  changed: TroubleListener
}

/** A value stored on the simulated disk: a metadata record or an entry. */
type Item = Uint8Array | StoredVersion

/**
 * A simulated disk, which outlives its processes. A write takes time, then becomes durable
 * atomically. A crash during a write may lose it or keep it.
 */
export class Disk {
  readonly #options: DiskOptions
  readonly #random: Random
  #contents = new MemoryEngine()
  #pending: readonly StoreStep[] | undefined
  #faultRate = 0
  #faults: readonly DiskFault[] = []
  #hasSyncFailed = false
  /** The corrupt records on this disk, each with the storage operation that deletes it. */
  readonly #damaged = new Map<Item, StoreStep>()
  /**
   * Copies of the disk from before each recent write, oldest first, so that those writes can be
   * lost.
   */
  #snapshots: MemoryEngine[] = []
  /**
   * A notice that the disk has lost recent writes. It is given to the store at each start, until the store has
   * recovered.
   */
  #loss: Loss | undefined
  #health: Health = newHealth()
  #losses = 0
  #reopened = 0
  #begun = 0
  #loads = 0
  #copiedEpoch: string | undefined

  constructor(options: DiskOptions, random: Random) {
    this.#options = options
    this.#random = random
  }

  get options(): DiskOptions {
    return this.#options
  }

  /** The number of times that the disk was wiped or restored from a backup. */
  get losses(): number {
    return this.#losses
  }

  /** The number of writes that the disk has begun. */
  get begun(): number {
    return this.#begun
  }

  /** The number of long entries that the disk has begun to load. Each takes as long as one chunk of a scan. */
  get loads(): number {
    return this.#loads
  }

  /** True if the entry at this path counts as long. */
  isLong(path: string): boolean {
    return this.#options.hasLong === true && /[0-4]$/.test(path)
  }

  /** The number of times that the disk was reopened after an interrupted write. */
  get reopened(): number {
    return this.#reopened
  }

  /**
   * The id (epoch) of the node's change feed on this disk, just after the last restore from a backup or loss of writes.
   */
  get copiedEpoch(): string | undefined {
    return this.#copiedEpoch
  }

  /** Makes each later write fail with probability `rate`, in one of the given ways. */
  fault(rate: number, faults: readonly DiskFault[]): void {
    this.#faultRate = rate
    this.#faults = faults
  }

  /** Returns a storage engine on this disk, for one run of a node's process. */
  open(process: Process): SimulatedEngine {
    this.#hasSyncFailed = false
    let watcher: DamageListener = () => undefined
    const health: Health = newHealth()
    this.#health = health
    const whole = <T extends Item>(item: T | undefined, key: string, reader?: DamageListener) => {
      if (item === undefined || !this.#damaged.has(item)) return item
      watcher(key)
      reader?.(key)
      return undefined
    }
    return {
      durable: true,
      get: (key) => whole(this.#contents.get(key), key),
      held: (path) => whole(this.#contents.held(path), versionKey(path)),
      lengthOf: (path) => (this.isLong(path) ? LONG : 0),
      unchecked: (path) => this.#contents.held(path),
      scan: ({ damaged, ...range }) =>
        this.#read(process, this.#contents.scan(range), ([key, value]) => {
          return whole(value, key, damaged) !== undefined
        }),
      walk: ({ damaged, ...walk }) => {
        if (walk.by === 'path' && this.isLong(walk.pattern)) this.#loads++
        return this.#read(process, this.#contents.walk(walk), (stored) => {
          return whole(stored, versionKey(stored.entry.path), damaged) !== undefined
        })
      },
      collections: (glob, limit) => this.#contents.collections(glob, limit),
      watchDamage: (listener) => (watcher = listener),
      watchLoss: (listener) => {
        if (this.#loss !== undefined) listener(this.#loss)
      },
      get trouble() {
        return health.trouble
      },
      watchTrouble: (listener) => (health.changed = listener),
      write: (steps, shown) => this.#write(process, steps, shown),
      close: () => Promise.resolve(),
    }
  }

  /** Simulates a crash: randomly loses or keeps the write in progress. Returns the entries kept. */
  crash(): readonly StoredVersion[] {
    const pending = this.#pending
    this.#pending = undefined
    if (pending === undefined || this.#random.chance(0.5)) return []
    this.#apply(pending)
    return storedBy(pending)
  }

  /** Loses some of the newest writes, as a disk that ignores fsync does in a power cut. */
  loseTail(): void {
    const [first] = this.#snapshots.slice(-1 - this.#random.below(MAX_TAIL))
    this.#contents = first ?? this.#contents
    this.#snapshots = []
    // The loss is not always detectable.
    if (this.#random.chance(0.5)) {
      const settle = (): Promise<void> => Promise.resolve(void (this.#loss = undefined))
      this.#loss = { why: 'the simulated log ends early', isOfAnyAge: false, settle }
    }
    this.#noteCopy()
  }

  /**
   * Corrupts the entry at a path, by flipping a bit of the last digit in its JSON. Does nothing if the JSON has no
   * digit.
   */
  flip(path: string): void {
    const stored = this.#contents.held(path)!
    const { data } = stored.entry
    const digit = data?.search(/\d\D*$/) ?? -1
    if (digit === -1) return
    const flipped = String.fromCharCode(data!.charCodeAt(digit) ^ 1)
    const entry = {
      ...stored.entry,
      data: data!.slice(0, digit) + flipped + data!.slice(digit + 1),
    }
    const damaged = { ...stored, entry }
    this.#damage(damaged, { path, held: damaged, old: stored }, { path, old: damaged })
  }

  /** Marks a metadata record as corrupt. */
  flipRecord(key: string): void {
    // A damaged record is never returned, so its bytes need no change.
    const value = this.#contents.get(key)!.slice()
    this.#damage(value, { key, value }, { key })
  }

  /** True if the entry stored at the path is corrupt. */
  isFlipped(path: string): boolean {
    const stored = this.#contents.held(path)
    return stored !== undefined && this.#damaged.has(stored)
  }

  wipe(): void {
    this.restore(new MemoryEngine())
  }

  /** Returns a copy of the data on this disk. Damaged records are left out of the copy. */
  copy(): MemoryEngine {
    const copy = this.#contents.copy()
    for (const [item, removal] of this.#damaged) {
      const found = isVersionStep(removal) ? copy.held(removal.path) : copy.get(removal.key)
      if (found === item) void copy.write([removal])
    }
    return copy
  }

  restore(contents: MemoryEngine): void {
    this.#contents = contents.copy()
    this.#damaged.clear()
    this.#snapshots = []
    this.#loss = undefined
    this.#losses++
    this.#noteCopy()
  }

  /**
   * Reads the newest version of a path from the disk, which may be a tombstone. Returns undefined if it is missing or
   * corrupt.
   */
  record(path: string): StoredVersion | undefined {
    const stored = this.#contents.held(path)
    if (stored === undefined || this.#damaged.has(stored)) return undefined
    return effectiveRecord(stored, this.#contents)
  }

  /** Reads the entry that clients see at the path; undefined if it is missing or deleted. */
  shown(path: string): Entry | undefined {
    return visible(this.record(path))
  }

  /** The paths on this disk at which clients can read an entry. */
  get visiblePaths(): string[] {
    return this.#contents.all.flatMap(({ entry }) => this.shown(entry.path)?.path ?? [])
  }

  /** The paths covered by a pending range delete, whose tombstones are not written yet. */
  get dueTombstones(): string[] {
    const ranges = rangeDeletes(this.#contents)
    if (ranges.length === 0) return []
    const due = this.#contents.all.filter((stored) => deletedBy(stored, ranges) !== undefined)
    return due.map(({ entry }) => entry.path)
  }

  /** Reads the version of a path that the node holds back for an operator to review, since it may undo a delete. */
  withheld(path: string): Entry | undefined {
    const bytes = this.#contents.get(withheldKey(path))
    return bytes === undefined ? undefined : readEntry(readTuple(unpack(bytes), 'withheld')[0])
  }

  #write(process: Process, steps: readonly StoreStep[], shown?: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      if (!this.#hasSyncFailed) this.#pending = steps
      this.#begun++
      const delayMs = this.#random.within(this.#options.writeMs)
      process.at(delayMs, `${process.name} disk write of ${steps.length}`, () => {
        const finish = (): void => {
          this.#pending = undefined
          this.#apply(steps, shown)
          resolve()
        }
        if (!this.#hasSyncFailed && !this.#random.chance(this.#faultRate)) return finish()
        const fault = this.#hasSyncFailed ? 'write' : this.#random.pick(this.#faults)
        const failed = (): void => reject(new Error('simulated disk error'))
        if (fault === 'partial') return this.#reopen(process, finish, failed)
        this.#fail(fault)
        failed()
      })
    })
  }

  /** Reopens the disk after an interrupted write, and decides whether the write was stored. */
  #reopen(process: Process, finish: () => void, failed: () => void): void {
    const health = this.#health
    this.#reopened++
    health.trouble = { kind: 'failed', why: 'simulated disk error' }
    health.changed(health.trouble)
    process.at(this.#random.within(REOPEN_MS), `${process.name} opens its disk anew`, () => {
      health.trouble = undefined
      health.changed(undefined)
      if (this.#random.chance(WHOLE_RATE)) return finish()
      this.#pending = undefined
      failed()
    })
  }

  #apply(steps: readonly StoreStep[], shown?: () => void): void {
    const { tailWrites = MAX_TAIL } = this.#options
    if (tailWrites > 0) this.#snapshots.push(this.#contents.copy())
    if (this.#snapshots.length > tailWrites) this.#snapshots.shift()
    void this.#contents.write(steps, shown)
  }

  #damage(item: Item, putting: StoreStep, removal: StoreStep): void {
    this.#damaged.set(item, removal)
    void this.#contents.write([putting])
    // Drop the snapshots, so that losing recent writes can't undo the damage.
    this.#snapshots = []
  }

  #noteCopy(): void {
    const identity = this.#contents.get(IDENTITY_KEY)
    this.#copiedEpoch = identity && unpackIdentity(identity).epoch
  }

  #fail(fault: DiskFault): void {
    if (fault === 'sync') this.#hasSyncFailed = true
    // After a failed sync the write stays pending, until `crash` keeps or loses it.
    else if (!this.#hasSyncFailed) this.#pending = undefined
  }

  /** Yields a scan in chunks, with a delay for each and without damaged items. */
  async *#read<T>(
    process: Process,
    found: AsyncIterable<readonly T[]>,
    isWhole: (item: T) => boolean,
  ): AsyncGenerator<readonly T[]> {
    const { chunk, scanMs } = this.#options
    for await (const items of found) {
      for (let i = 0; i < items.length; i += chunk) {
        await new Promise<void>((resolve) => {
          process.at(this.#random.within(scanMs), '', resolve)
        })
        const whole = items.slice(i, i + chunk).filter(isWhole)
        if (whole.length > 0) yield whole
      }
    }
  }
}

function newHealth(): Health {
  return { trouble: undefined, changed: () => undefined }
}
