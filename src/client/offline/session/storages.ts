import { deviceError } from '../device-error.ts'
import type { OfflineHost } from '../host.ts'
import { BrowserDatabases } from '../storage/browser.ts'
import { storageOf } from '../storage/open.ts'
import { ENCRYPTED_KEY, STORAGE_MAP_KEY, type StorageMap, type Tables } from '../storage/schema.ts'
import { type Connect, Storage, type WithEviction } from '../storage/storage.ts'
import { isAbandoned, withoutReservation } from './storage-map.ts'
import { UserStorage } from './user-storage.ts'

/** Limit on the wait for databases that are still opening, since a browser may never open one. */
const MAX_CLOSE_MS = 5000

/** The databases of a device, and the stored map of their owners. Each is opened at its first use. */
export class Storages {
  readonly #host: OfflineHost
  readonly #withEviction: WithEviction
  readonly #browser: BrowserDatabases
  readonly #connect: ((name: string) => Connect) | undefined
  readonly #databases = new Map<string, Storage>()
  readonly #users = new Map<string, UserStorage>()
  /** The erased storages that are still in the map, since a full device has refused its update. */
  readonly #erased = new Set<string>()
  #map: StorageMap = {}

  /** @param connect opens the databases, if these are not the host's plain ones */
  constructor(host: OfflineHost, withEviction: WithEviction, connect?: (name: string) => Connect) {
    this.#connect = connect
    this.#host = host
    this.#browser = new BrowserDatabases(host.platform)
    this.#withEviction = withEviction
  }

  /** The map as of its last update by this client. */
  get map(): StorageMap {
    return this.#map
  }

  /** Reads the map with the changes of other tabs. */
  readMap(): Promise<StorageMap> {
    return this.#database(this.#host.name).read(['record'], mapIn)
  }

  get all(): UserStorage[] {
    return [...new Set([this.#host.name, ...Object.values(this.#map)])].map((name) =>
      this.named(name),
    )
  }

  named(name: string): UserStorage {
    const { platform, name: base } = this.#host
    const [own, cache] = byteStorageNames(base)
    const stored =
      this.#users.get(name) ??
      new UserStorage(platform, name, this.#database(name), {
        own: this.#database(own),
        cache: this.#database(cache),
      })
    this.#users.set(name, stored)
    return stored
  }

  /**
   * Updates the map, and returns the storage that it names under `last`. If the save fails, the choice still applies.
   * @param inUse the storage of the open session, which must not pass to another token
   */
  async select(change: (map: StorageMap) => StorageMap, inUse?: string): Promise<UserStorage> {
    let drained: string[] = []
    await this.#update((before) => {
      const [names, after] = [Object.values(before), change(before)]
      const needsStorage = !names.includes(after['last']!)
      drained = names.filter((name) => needsStorage && name !== inUse && isAbandoned(before, name))
      return drained.length > 0 ? before : (this.#map = after)
    })
    if (drained.length > 0) {
      await this.#releaseOne(drained)
      await this.#update((before) => (this.#map = change(before)))
    }
    return this.named(this.#map['last']!)
  }

  /** Ends the reservation of an empty storage. A drain can't do that, since other tabs write until they hear of it. */
  async #releaseOne(drained: readonly string[]): Promise<void> {
    for (const name of drained) {
      if (!(await this.named(name).isEmpty())) continue
      await this.#update((map) => (isAbandoned(map, name) ? withoutReservation(map, name) : map))
      return
    }
  }

  /** Removes a storage's user from the map. On a full device with other users, the user's names are kept. */
  async unassign(name: string): Promise<void> {
    const base = this.#database(this.#host.name)
    this.#erased.add(name)
    const others = (map: StorageMap): StorageMap =>
      Object.fromEntries(Object.entries(map).filter(([, each]) => !this.#erased.has(each)))
    let isShared = false
    await base.purge(['record'], async (tables) => {
      isShared = Object.keys(others(await mapIn(tables))).length > 0
      if (!isShared) tables.storageMap.delete(STORAGE_MAP_KEY)
    })
    if (isShared && !(await this.#update(others))) return
    this.#erased.clear()
    // A purge wipes the replaced row from the disk.
    if (isShared) await base.purge(['record'], () => Promise.resolve())
  }

  async close(): Promise<void> {
    for (const database of this.#databases.values()) await database.compactIfDue()
    // A database that is still opening would create files after the client has closed.
    const closed = Promise.all(Array.from(this.#databases.values(), (each) => each.close()))
    await new Promise<void>((resolve) => {
      const cancel = this.#host.platform.after(MAX_CLOSE_MS, resolve)
      void closed.then(cancel).then(resolve)
    })
  }

  /** Resolves to false if the map was read and changed, but could not be saved. */
  async #update(change: (map: StorageMap) => StorageMap): Promise<boolean> {
    let isRead = false
    try {
      await this.#database(this.#host.name).changeShared(async (tables) => {
        const [before, mark] = await Promise.all([mapIn(tables), tables.records.get(ENCRYPTED_KEY)])
        if (mark) throw deviceError('STORAGE_ENCRYPTED')
        const places = change(before)
        isRead = true
        if (JSON.stringify(places) !== JSON.stringify(before))
          tables.storageMap.put({ key: STORAGE_MAP_KEY, places })
      })
      return true
    } catch (error) {
      if (!isRead) throw error
      return false
    }
  }

  #database(name: string): Storage {
    const { platform, directory, storage: open } = this.#host
    const compactionFailed = (error: unknown) => reportCompaction(this.#host, error)
    const settings = {
      open,
      compactionFailed,
      withEviction: this.#withEviction,
      browser: this.#browser,
    }
    const database =
      this.#databases.get(name) ??
      (this.#connect
        ? new Storage(platform, this.#connect(name), this.#withEviction, compactionFailed)
        : storageOf(platform, name, directory, settings))
    this.#databases.set(name, database)
    return database
  }
}

/** Reports to the console too, since the next connection clears the last error, and a closing client shows none. */
export function reportCompaction({ warn, status }: OfflineHost, error: unknown): void {
  const lastError = deviceError('COMPACTION_FAILED', String(error))
  warn(lastError.message)
  if (!status.state.lastError) status.change({ lastError })
}

export function byteStorageNames(base: string): [own: string, cache: string] {
  return [`${base} bytes of files`, `${base} bytes of fetched files`]
}

export async function mapIn({ storageMap }: Tables): Promise<StorageMap> {
  return (await storageMap.get(STORAGE_MAP_KEY))?.places ?? {}
}
