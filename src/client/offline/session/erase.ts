import { clientError } from '../../error.ts'
import { deviceError } from '../device-error.ts'
import { storageError } from '../error.ts'
import type { OfflineHost } from '../host.ts'
import { tellTabs } from '../outbox/outbox.ts'
import type { StorageMap } from '../storage/schema.ts'
import {
  hasSameUser,
  isOfDevice,
  mayBeKnownUser,
  ownerOf,
  storagesOfNobody,
} from './storage-map.ts'
import type { Storages } from './storages.ts'
import type { EraseOptions } from './user-storage.ts'

/** One attempt at an erase. A further one follows if the tab has lost the lock, as when it was frozen. */
interface Attempt {
  /** The map of the first attempt, which decides what to erase. */
  readonly map: StorageMap
  /** The map at the start of this attempt. */
  readonly current: StorageMap
  /** The storages from which any attempt has removed all rows. */
  readonly emptied: Set<string>
  readonly assertLocked: () => void
}

/** Erases the data of the user for whom a storage was selected last. */
export class Eraser {
  readonly #host: OfflineHost
  readonly #storages: Storages

  constructor(host: OfflineHost, storages: Storages) {
    this.#host = host
    this.#storages = storages
  }

  /** True if the user of the storage `own` may discard the work that was taken over from `author`. */
  mayErase(map: StorageMap, own: string, author: string): boolean {
    return author === ownerOf(map, own) || (this.#host.device && isOfDevice(map, own))
  }

  /**
   * @param isGreeted true if a node has seen the caller's token
   * @throws SKERRY_WRITES_UNSENT, SKERRY_ERASE_INCOMPLETE, SKERRY_ERASE_USER_UNKNOWN
   */
  erase(unsent: boolean, isGreeted: boolean): Promise<void> {
    const storages = this.#storages
    const emptied = new Set<string>()
    let first: StorageMap | undefined
    return storages.runErase(async (assertLocked) => {
      const current = await storages.readMap()
      const map = (first ??= current)
      const attempt = { map, current, emptied, assertLocked }
      const names = storages.namesOfUser(map)
      // If another tab has erased the caller's storage, only the earlier map tells who they were.
      const [known, own] =
        names.length > 0 ? [map, names.at(-1)!] : [storages.map, storages.map['last']!]
      const isOwn = (author: string) => this.mayErase(known, own, author)
      const completed: boolean[] = []
      for (const name of names)
        completed.push(await this.#eraseStorage(attempt, name, { unsent, isOwn }))
      // An app may remove the token first, so without one, any user may be meant.
      for (const name of new Set(storagesOfNobody(known).includes(own) ? Object.values(map) : []))
        if (!names.includes(name)) completed.push(await this.#eraseAsNobody(attempt, name, unsent))
      if (completed.includes(false)) throw deviceError('ERASE_INCOMPLETE')
      if (!isGreeted && mayBeKnownUser(known, own)) throw deviceError('ERASE_USER_UNKNOWN')
    })
  }

  /** The caller may be a guest, so a storage with a user's unsent work stays. */
  async #eraseAsNobody(attempt: Attempt, name: string, unsent: boolean): Promise<boolean> {
    try {
      const isOfNobody = storagesOfNobody(attempt.map).includes(name)
      return await this.#eraseStorage(attempt, name, { unsent: unsent && isOfNobody })
    } catch (error) {
      if (storageError(error).code !== 'SKERRY_WRITES_UNSENT') throw error
      return false
    }
  }

  /** Resolves to false if it spares work that was taken over. It skips a storage that is in use again. */
  async #eraseStorage(attempt: Attempt, name: string, options: EraseOptions): Promise<boolean> {
    const { map, current, emptied, assertLocked } = attempt
    const stored = this.#storages.named(name)
    if (current !== map && !hasSameUser(map, current, name)) return true
    // Its user has come back, and may still be writing.
    if (emptied.has(name) && !(await stored.isEmpty())) return true
    const copies = options.unsent ? 0 : await stored.copies.count()
    if (copies > 0) throw clientError('WRITES_UNSENT', copies)
    const isComplete = await stored.erase({ ...options, assertLocked })
    tellTabs(this.#host.platform, name, 'erased')
    // The next takeover finds spared work only by the map.
    if (!isComplete) return false
    emptied.add(name)
    await this.#storages.unassign(name, map, assertLocked)
    return true
  }
}
