import { serial } from '../../../core/serial.ts'
import type { Storage } from '../storage/storage.ts'

/** The keys of files, claims and set-aside entries. */
const WANTED_KEY = /^(file|draft|claim|aside) /

type StoredRecord = { readonly key: string | number }

/**
 * Caches the records that concern files, so that a change of one file does not read the rows of all. It follows this
 * tab's transactions by itself. Those of other tabs show only after {@link FileRecords.invalidate}.
 */
export class FileRecords {
  readonly #storage: Storage
  readonly #inOrder = serial()
  readonly #rows = new Map<StoredRecord['key'], StoredRecord>()
  readonly #staleKeys = new Set<string>()
  #isAllStale = true

  constructor(storage: Storage) {
    this.#storage = storage
    storage.onRecordsChanged = (keys) => this.invalidate(keys)
  }

  /** @param keys default all */
  invalidate(keys?: readonly string[]): void {
    if (keys === undefined) this.#isAllStale = true
    else for (const key of keys) if (WANTED_KEY.test(key)) this.#staleKeys.add(key)
  }

  read(): Promise<StoredRecord[]> {
    return this.#inOrder(async () => {
      try {
        if (this.#isAllStale) await this.#load()
        // A transaction that was queued ahead of a read reports its keys only during that read.
        while (this.#staleKeys.size > 0) await this.#load([...this.#staleKeys])
      } catch (error) {
        this.invalidate()
        throw error
      }
      return [...this.#rows.values()]
    })
  }

  async #load(keys?: readonly string[]): Promise<void> {
    this.#staleKeys.clear()
    if (!keys) this.#isAllStale = false
    const found = await this.#storage.read(['record'], ({ records }) =>
      keys ? Promise.all(keys.map((key) => records.get(key))) : records.all(),
    )
    if (keys) for (const key of keys) this.#rows.delete(key)
    else this.#rows.clear()
    for (const row of found) if (row && WANTED_KEY.test(`${row.key}`)) this.#rows.set(row.key, row)
  }
}
