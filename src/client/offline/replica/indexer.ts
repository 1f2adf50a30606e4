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

const MAX_INDEXES = 8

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
  #isRunning = false
  #isStopped = false

  constructor(platform: Platform, storage: Storage, failed: (error: unknown) => void) {
    this.#platform = platform
    this.#storage = storage
    this.#failed = failed
    this.#timer = new Timer(platform)
  }

  add(glob: string, field: string): void {
    const name = `${glob}\n${field}`
    if (this.#asked.has(name) || this.#asked.size === MAX_INDEXES) return
    this.#asked.add(name)
    this.#toAdd.push(unbuilt(this.#platform, { glob, field }))
    this.#builds = 0
    this.follow(this.#directory)
  }

  /** Schedules the work that this directory calls for. */
  follow(directory: DirectoryRow | undefined): void {
    this.#directory = directory
    if (!directory || this.#isRunning || this.#isStopped) return
    if (this.#toAdd.length === 0 && directory.indexes.every(isBuilt)) return
    this.#timer.set(
      backoffSpanMs(this.#builds, PAUSE_MS.least, PAUSE_MS.most),
      () => void this.#run(),
    )
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    try {
      const added = [...this.#toAdd]
      const directory = await this.#change((tables, indexes) => {
        const isNew = ({ glob, field }: StoredIndex) =>
          !indexes.some((each) => each.glob === glob && each.field === field)
        const all = [...indexes, ...added.filter(isNew)]
        for (const index of all.slice(0, -MAX_INDEXES)) deleteIndex(tables, index)
        return all.slice(-MAX_INDEXES)
      })
      if (directory) this.#toAdd.splice(0, added.length)
      if (directory && !directory.indexes.every(isBuilt)) await this.#build(directory)
    } catch (error) {
      // Indexes only speed up the next start, so they are worth no eviction.
      if (!isFull(error) && !this.#isStopped) this.#failed(error)
      this.stop()
    }
    this.#isRunning = false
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

export function isBuilt({ runs }: StoredIndex): boolean {
  return runs !== undefined
}
