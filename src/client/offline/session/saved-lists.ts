import { KEEP_KEY, type NamedLists } from '../storage/schema.ts'
import type { Storage } from '../storage/storage.ts'

/** Stores one user's lists of `sync.keep`. */
export class SavedLists {
  readonly #storage: Storage

  constructor(storage: Storage) {
    this.#storage = storage
  }

  /** Resolves to undefined if the user has never kept a list. */
  async read(): Promise<NamedLists | undefined> {
    return (await this.#storage.read(['record'], ({ keep }) => keep.get(KEEP_KEY)))?.named
  }

  update(change: (before: NamedLists) => NamedLists): Promise<void> {
    return this.#storage.change(['record'], async ({ keep }) => {
      const before = (await keep.get(KEEP_KEY))?.named ?? []
      const named = change(before)
      // An unchanged row must not fail on a full device.
      if (JSON.stringify(named) !== JSON.stringify(before)) keep.put({ key: KEEP_KEY, named })
    })
  }

  /** Adds the lists of another storage of the same user. */
  async add(added: NamedLists | undefined): Promise<void> {
    if (added) await this.update((before) => [...new Map([...before, ...added])])
  }

  /** Removes the lists, unless another tab has changed them since they were copied. */
  clear(copied: NamedLists): Promise<void> {
    return this.#storage.change(['record'], async ({ keep }) => {
      const named = (await keep.get(KEEP_KEY))?.named
      if (JSON.stringify(named) === JSON.stringify(copied)) keep.delete(KEEP_KEY)
    })
  }
}
