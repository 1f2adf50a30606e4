import { ClientError } from '../../error.ts'
import type { PendingWrite } from '../../writes.ts'
import { findRows } from '../outbox/same-write.ts'
import { type CopyRow, DIRECTORY_KEY, type Tables } from '../storage/schema.ts'
import type { Storage, Transaction } from '../storage/storage.ts'
import { isBuilt } from './indexer.ts'
import { deleteIndex } from './stored-index.ts'

/** The transactions on the rows in which one user's entries are saved. */
export class SavedEntries {
  readonly #storage: Storage

  constructor(storage: Storage) {
    this.#storage = storage
  }

  rows(): Promise<CopyRow[]> {
    return this.#storage.read(['copies'], ({ copies }) => copies.all())
  }

  /** Changes the rows, and removes the writes that they now include from the outbox. Never evicts to make room. */
  async save<T>(acknowledged: readonly PendingWrite[], change: Transaction<T>): Promise<T> {
    const storage = this.#storage
    // Leave the record and the outbox unlocked if possible, so that no write waits for a large load. The checks for an
    // erase are therefore transactions of their own, and the second undoes a save that came just after one.
    const check = () => storage.read(['record'], (tables) => storage.clientIn(tables))
    await check()
    const result = await storage.changeIfRoom(
      acknowledged.length > 0 ? ['copies', 'outbox'] : ['copies'],
      async (tables) => {
        const result = await change(tables)
        for (const { key } of await findRows(tables, acknowledged)) tables.outbox.delete(key)
        return result
      },
    )
    await check().catch(async (error: unknown) => {
      if (error instanceof ClientError) await this.clear()
      throw error
    })
    return result
  }

  /** Frees the room of the stored indexes. False if there were none. */
  async evictIndexes(): Promise<boolean> {
    const builtIn = async ({ directory }: Tables) =>
      (await directory.get(DIRECTORY_KEY))?.indexes.filter(isBuilt) ?? []
    if ((await this.#storage.read(['copies'], builtIn)).length === 0) return false
    await this.#storage.purge(['copies'], async (tables) => {
      for (const index of await builtIn(tables)) deleteIndex(tables, index)
      // A full storage would refuse a changed directory. The next save makes a new one.
      tables.directory.delete(DIRECTORY_KEY)
    })
    return true
  }

  /** Frees the room of the entries, and of the acknowledged writes that they lack. False if there were none. */
  async evict(): Promise<boolean> {
    let hadAny = false
    await this.#storage.purge(['copies', 'outbox'], async ({ copies, outbox, clear }) => {
      const acknowledged = (await outbox.all()).filter(({ landed }) => landed)
      hadAny = acknowledged.length + (await copies.all()).length > 0
      for (const { key } of acknowledged) outbox.delete(key)
      clear('copies')
    })
    return hadAny
  }

  clear(): Promise<void> {
    return this.#storage.purge(['copies'], async ({ clear }) => clear('copies'))
  }
}
