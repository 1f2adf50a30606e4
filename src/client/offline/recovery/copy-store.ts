import { isFull } from '../error.ts'
import type { SetAsideRow } from '../storage/schema.ts'
import type { Storage } from '../storage/storage.ts'

/** Stores one user's copies of the entries that their node has lost. */
export class CopyStore {
  /** The copies for which the device has no room, by key. They last until a reload. */
  readonly unsaved = new Map<string, SetAsideRow>()
  /** The number of entries that have yet to be compared with a node that has gone back. */
  uncompared = 0
  readonly #storage: Storage
  #isSaving = false

  constructor(storage: Storage) {
    this.#storage = storage
  }

  async all(): Promise<SetAsideRow[]> {
    const stored = await this.#stored()
    return [...stored.filter(({ key }) => !this.unsaved.has(key)), ...this.unsaved.values()]
  }

  /** Counts the entries of which this device may have the last copy. */
  async count(): Promise<number> {
    return this.uncompared + (await this.all()).length
  }

  /** Stores these copies and the unsaved ones. Without room, they stay in memory. */
  async add(rows: readonly SetAsideRow[] = []): Promise<void> {
    for (const row of rows) this.unsaved.set(row.key, row)
    if (this.unsaved.size === 0) return
    this.#isSaving = true
    try {
      await this.#storage.change(['record'], async ({ setAside }) => {
        for (const row of this.unsaved.values()) setAside.put(row)
      })
      this.unsaved.clear()
    } catch (error) {
      if (!isFull(error)) throw error
    } finally {
      this.#isSaving = false
    }
  }

  /** Removes copies without a trace, even from a full storage. */
  async remove(rows: readonly SetAsideRow[]): Promise<void> {
    await this.#purge(rows)
    for (const { key } of rows) this.unsaved.delete(key)
  }

  /** Moves the stored copies to memory, but not for the sake of further copies. False if that frees nothing. */
  async evict(): Promise<boolean> {
    const stored = this.#isSaving ? [] : await this.#stored()
    for (const row of stored) this.unsaved.set(row.key, row)
    await this.#purge(stored)
    return stored.length > 0
  }

  async #purge(rows: readonly SetAsideRow[]): Promise<void> {
    if (rows.length === 0) return
    await this.#storage.purge(['record'], async ({ setAside }) => {
      for (const { key } of rows) setAside.delete(key)
    })
  }

  #stored(): Promise<SetAsideRow[]> {
    return this.#storage.read(['record'], ({ setAside }) => setAside.all())
  }
}
