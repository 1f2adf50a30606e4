import { backoffSpanMs } from '../../../core/backoff.ts'
import { matches } from '../../../core/path.ts'
import type { Platform } from '../../platform.ts'
import { isFull } from '../error.ts'
import { inSlices, sorting, timeSlice } from '../slices.ts'
import type { DirectoryRow, StoredIndex, Tables } from '../storage/schema.ts'
import type { Storage } from '../storage/storage.ts'
import { Timer } from '../timer.ts'
import { batchesOf, blockKeysIn, linesIn, versionOf } from './blocks.ts'
import { directoryIn, unbuilt } from './directory.ts'
import { keysOfField } from './field-index.ts'
import { compareItems, deleteIndex, type Item, makingRows } from './stored-index.ts'

export const MAX_INDEXES = 8

export type IndexedField = Pick<StoredIndex, 'glob' | 'field'>

/** The pause before a build. It doubles with each one, since steady changes of a field may void them all. */
const PAUSE_MS = { least: 250, most: 120_000 }

/**
 * Builds the stored indexes in the background. It reads the saved blocks rather than this tab's table, which may lack
 * what another tab has saved.
 */
export class Indexer {
  readonly #platform: Platform
  readonly #storage: Storage
  readonly #failed: (error: unknown) => void
  readonly #timer: Timer
  /** The indexes that this tab has asked for. Each is added once, so that an evicted one stays away. */
  readonly #asked = new Set<string>()
  readonly #toAdd: StoredIndex[] = []
  #directory: DirectoryRow | undefined
  #builds = 0
  #declared = new Set<string>()
  #running: Promise<void> | undefined
  #isStopped = false

  constructor(platform: Platform, storage: Storage, failed: (error: unknown) => void) {
    this.#platform = platform
    this.#storage = storage
    this.#failed = failed
    this.#timer = new Timer(platform)
  }

  add(glob: string, field: string): void {
    const name = nameOf({ glob, field })
    if (this.#asked.has(name) || this.#asked.size === MAX_INDEXES) return
    this.#asked.add(name)
    this.#enqueue({ glob, field })
  }

  /** Sets the indexes that the app has declared. Those that queries add never displace them. */
  declare(indexes: readonly IndexedField[]): void {
    for (const index of indexes) if (!this.#declared.has(nameOf(index))) this.#enqueue(index)
    this.#declared = new Set(indexes.map(nameOf))
  }

  /** Makes one attempt to build the declared indexes now. A table without a directory needs none. */
  async buildDeclared(): Promise<void> {
    if (this.#declared.size === 0) return
    // A build that is under way may have begun before the last save.
    await this.#running
    if (this.#directory) await this.#start()
  }

  #enqueue(index: IndexedField): void {
    if (this.#toAdd.some((each) => nameOf(each) === nameOf(index))) return
    this.#toAdd.push(unbuilt(this.#platform, index))
    this.#builds = 0
    this.follow(this.#directory)
  }

  /** Schedules the work that this directory calls for. */
  follow(directory: DirectoryRow | undefined): void {
    this.#directory = directory
    if (!directory || this.#running || this.#isStopped) return
    if (this.#toAdd.length === 0 && directory.indexes.every(isBuilt)) return
    this.#timer.set(
      backoffSpanMs(this.#builds, PAUSE_MS.least, PAUSE_MS.most),
      () => void this.#start(),
    )
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  #start(): Promise<void> {
    this.#timer.cancel()
    return (this.#running ??= this.#run())
  }

  async #run(): Promise<void> {
    try {
      const added = [...this.#toAdd]
      const directory = await this.#change((tables, indexes) => {
        const isNew = ({ glob, field }: StoredIndex) =>
          !indexes.some((each) => each.glob === glob && each.field === field)
        const all = [...indexes, ...added.filter(isNew)]
        const worth = (index: StoredIndex) => Number(this.#declared.has(nameOf(index)))
        const displaced = [...all].sort((a, b) => worth(a) - worth(b)).slice(0, -MAX_INDEXES)
        for (const index of displaced) deleteIndex(tables, index)
        return all.filter((index) => !displaced.includes(index))
      })
      if (directory) this.#toAdd.splice(0, added.length)
      if (directory && !directory.indexes.every(isBuilt)) await this.#build(directory)
    } catch (error) {
      // Indexes only speed up the next start, so they are worth no eviction.
      if (!isFull(error) && !this.#isStopped) this.#failed(error)
      this.stop()
    }
    this.#running = undefined
    this.follow(this.#directory)
  }

  async #build({ blocks, indexes }: DirectoryRow): Promise<void> {
    this.#builds++
    const platform = this.#platform
    const slice = timeSlice(platform)
    const builds = indexes
      .filter((index) => !isBuilt(index))
      .map((index) => ({ index, keysOf: keysOfField(index.field), items: [] as Item[] }))
    for (const keys of batchesOf(blockKeysIn(blocks))) {
      if (this.#isStopped) return
      const rows = await this.#storage.read(['copies'], (tables) =>
        Promise.all(keys.map((key) => tables.blocks.get(key))),
      )
      await slice.each(rows, (row) => {
        for (const version of linesIn(row).map(versionOf))
          for (const { index, keysOf, items } of builds)
            if (matches(index.glob, version.path))
              for (const key of keysOf(version)) items.push([key, version.path])
      })
    }
    for (const { index, items } of builds) {
      const sorted = await inSlices(platform, sorting(items, compareItems))
      const rows = await inSlices(platform, makingRows(index, sorted))
      await this.#change((tables, current) =>
        current.map((each) => {
          // A save that has changed an item meanwhile has renewed the id.
          if (each.id !== index.id || isBuilt(each)) return each
          for (const row of rows) tables.indexes.put(row)
          return { ...index, runs: rows.length - 1 }
        }),
      )
    }
  }

  /** Changes the indexes of the directory, if there is a valid one. */
  async #change(change: (tables: Tables, indexes: readonly StoredIndex[]) => StoredIndex[]) {
    if (this.#isStopped) return undefined
    return (this.#directory = await this.#storage.changeIfRoom(['copies'], async (tables) => {
      const before = await directoryIn(tables)
      const after = before && { ...before, indexes: change(tables, before.indexes) }
      if (after?.indexes.some((each, at) => each !== before!.indexes[at]))
        tables.directory.put(after)
      return after
    }))
  }
}

function nameOf({ glob, field }: IndexedField): string {
  return `${glob}\n${field}`
}

export function isBuilt({ runs }: StoredIndex): boolean {
  return runs !== undefined
}
