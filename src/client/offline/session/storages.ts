import { serial } from '../../../core/serial.ts'
import { LAST_USER, NO_TOKEN } from '../../identity.ts'
import { deviceError } from '../device-error.ts'
import { isReused, ReusedError } from '../error.ts'
import type { OfflineHost } from '../host.ts'
import type { LockedTask } from '../tabs.ts'
import { exclusively } from '../outbox/delivery.ts'
import { pendingIn } from '../outbox/outbox-store.ts'
import { BrowserDatabases } from '../storage/browser.ts'
import { storageOf } from '../storage/open.ts'
import { ENCRYPTED_KEY, STORAGE_MAP_KEY, type StorageMap, type Tables } from '../storage/schema.ts'
import { type Connect, Storage, type WithEviction } from '../storage/storage.ts'
import {
  isAbandoned,
  keyOfStorage,
  selectByPrincipal,
  selectByToken,
  storagesOfKey,
  storagesOfNobody,
  type StorageUser,
  temporaryOf,
  withoutReservation,
} from './storage-map.ts'
import { UserStorage } from './user-storage.ts'

/** Limit on the wait for databases that are still opening, since a browser may never open one. */
const MAX_CLOSE_MS = 5000

/** The databases of a device, and the stored map of their owners. Each is opened at its first use. */
export class Storages {
  /** See {@link Storage.beforeTransaction}. Set it before the first use. */
  beforeTransaction: (() => void) | undefined
  readonly #host: OfflineHost
  readonly #withEviction: WithEviction
  readonly #browser: BrowserDatabases
  readonly #connect: ((name: string) => Connect) | undefined
  readonly #databases = new Map<string, Storage>()
  readonly #users = new Map<string, UserStorage>()
  /** The erased storages that are still in the map, since a full device has refused its update. */
  readonly #erased = new Set<string>()
  /** The users whom a node has named for tokens, by key, until that is stored. A full device delays it. */
  readonly #namedTokens = new Map<string, string>()
  readonly #inOrder = serial()
  #map: StorageMap = {}
  #expectsUser = false
  /** The keys of the selected user: that of their storage, then that of their token. */
  #keys: readonly string[] = []

  /** @param connect opens the databases, if these are not the host's plain ones */
  constructor(host: OfflineHost, withEviction: WithEviction, connect?: (name: string) => Connect) {
    this.#connect = connect
    this.#host = host
    this.#browser = new BrowserDatabases(host.platform, host.status)
    this.#withEviction = withEviction
  }

  /** The map as of this client's last selection. */
  get map(): StorageMap {
    return this.#map
  }

  /** True if a user has left this device, and no node has greeted an anonymous visitor since. */
  isSignedOut(name: string): boolean {
    return this.#expectsUser && storagesOfNobody(this.#map).includes(name)
  }

  /** Reads the map with the changes of other tabs. */
  async readMap(): Promise<StorageMap> {
    return this.#withNamedTokens(await this.#database(this.#host.name).read(['record'], mapIn))
  }

  /** Lists the selected user's storages in a newer map, their own last. The selected one may be another user's by now. */
  namesOfUser(map: StorageMap): string[] {
    return this.#keys.map((key) => storagesOfKey(map, key)).find(({ length }) => length > 0) ?? []
  }

  /** True if these keys have pending writes outside the selected user's storages. */
  async havePendingElsewhere(keys: readonly string[]): Promise<boolean> {
    // During the first pass, another tab may learn a token's user and move its writes.
    for (let pass = 0; pass < 2; pass++) {
      const map = await this.readMap()
      const own = this.namesOfUser(map)
      const names = keys
        .flatMap((key) => storagesOfKey(map, key))
        .filter((name) => !own.includes(name))
      if (names.length === 0) break
      for (const name of new Set(names))
        if ((await this.named(name).storage.read(['outbox'], pendingIn)).length > 0) return true
    }
    return false
  }

  /** Runs a selection, move or erase under a lock that all tabs share, since each spans several databases. */
  exclusively(run: LockedTask): Promise<void> {
    const { platform, name } = this.#host
    return this.#inOrder(() => exclusively(platform, `${name}\nstorages`, run))
  }

  /**
   * Runs an erase under that lock, and again if `assertLocked` ends it.
   * @param erase calls `assertLocked` in each transaction that goes by the map, since other tabs may have changed that
   */
  async runErase(erase: (assertLocked: () => void) => Promise<void>): Promise<void> {
    let mustRepeat = false
    await this.exclusively(async (isLost) => {
      this.#erased.clear()
      try {
        await erase(() => {
          if (isLost()) throw new ReusedError()
        })
      } catch (error) {
        if (!isReused(error) || !isLost()) throw error
        mustRepeat = true
      }
    })
    if (mustRepeat) await this.runErase(erase)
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
   * Finds or assigns the storage of a user, and opens it.
   * @param holder the name that a node has given to the user
   * @param inUse the storage of the open session, which is neither reused nor opened anew
   */
  async select(given: StorageUser, holder?: string, inUse?: string): Promise<UserStorage> {
    // Other tabs change who the last user is.
    const user = given.key === LAST_USER ? { ...given, key: this.#keys[0] ?? LAST_USER } : given
    // All users who sign in by a cookie have the empty token.
    const isShared = given.key === LAST_USER || given.key === NO_TOKEN
    // The first read may wait for the user to enter a key, which must not hold up other tabs.
    if (this.#connect) await this.readMap()
    let hasLostLock = false
    await this.exclusively(async (isLost) => {
      const map = await this.#assign(user, holder, inUse)
      const name = map['last']!
      this.#map = map
      this.#keys = [keyOfStorage(map, name) ?? user.key, ...(isShared ? [] : [user.key])]
      if (name !== inUse) await this.named(name).storage.open()
      hasLostLock = isLost()
    })
    // Another page may have erased this storage, which would then pass to another user.
    if (hasLostLock) return this.select(given, holder, inUse)
    return this.named(this.#map['last']!)
  }

  /** Notes the user of a token that is no longer in use. The next selection stores that. */
  noteNamedToken(key: string, holder: string): void {
    this.#namedTokens.set(key, holder)
  }

  /** Stores the users of tokens, if there was no room for that before and is now. */
  async saveNamedTokens(): Promise<void> {
    if (this.#namedTokens.size > 0) await this.#update((map) => map)
  }

  async #assign(user: StorageUser, holder?: string, inUse?: string): Promise<StorageMap> {
    let chosen: StorageMap = {}
    let isNew = false
    const choose = (map: StorageMap): StorageMap => {
      chosen =
        holder === undefined ? selectByToken(map, user) : selectByPrincipal(map, user, holder)
      isNew = !Object.values(map).includes(chosen['last']!)
      // An eviction for this very update finds the storages by the map.
      if (this.#keys.length === 0) this.#map = map
      return chosen
    }
    const expectsUser = (before: boolean): boolean => {
      const isOfUser = !storagesOfNobody(chosen).includes(chosen['last']!)
      return (this.#expectsUser = isOfUser || (before && holder === undefined))
    }
    let spare: string[] = []
    let seen = ''
    let unsaved = await this.#update((map) => {
      choose(map)
      seen = JSON.stringify(map)
      spare = Object.values(map).filter((name) => isNew && name !== inUse && isAbandoned(map, name))
      return spare.length > 0 ? map : chosen
    }, expectsUser)
    if (spare.length > 0) {
      const name = await this.#reuseOne(spare)
      // If the map has changed, another tab may have written to that storage and abandoned it again.
      unsaved = await this.#update(
        (map) => choose(name && JSON.stringify(map) === seen ? withoutReservation(map, name) : map),
        expectsUser,
      )
    }
    // A storage that the stored map lacks would pass to the next user, with all that is written to it.
    if (unsaved && isNew) throw unsaved.error
    if (unsaved && holder !== undefined) this.#namedTokens.set(user.key, holder)
    return chosen
  }

  /** Returns the first of these storages that was empty. One that fails stays reserved, and a new one is made instead. */
  async #reuseOne(names: readonly string[]): Promise<string | undefined> {
    for (const name of names)
      if (
        await this.named(name)
          .reuse()
          .catch(() => false)
      )
        return name
    return undefined
  }

  #withNamedTokens(stored: StorageMap): StorageMap {
    let map = stored
    for (const [key, holder] of this.#namedTokens)
      if (key in map ? temporaryOf(map, key) : `h${holder}` in map)
        map = selectByPrincipal(map, { base: this.#host.name, key }, holder)
    return stored['last'] ? { ...map, last: stored['last'] } : map
  }

  /**
   * Removes a storage's user from the map. On a full device with other users, the user's names are kept.
   * @param known the map before the erase. Without Web Locks, another tab may have given the storage to a new token since.
   */
  async unassign(name: string, known: StorageMap, assertLocked: () => void): Promise<void> {
    const base = this.#database(this.#host.name)
    this.#erased.add(name)
    const others = (map: StorageMap): StorageMap => {
      assertLocked()
      return Object.fromEntries(
        Object.entries(map).filter(([key, each]) => !(key in known && this.#erased.has(each))),
      )
    }
    let isShared = false
    let expectsUser = false
    await base.purge(['record'], async (tables) => {
      isShared = Object.keys(others(await mapIn(tables))).length > 0
      expectsUser = (await tables.storageMap.get(STORAGE_MAP_KEY))?.expectsUser === true
      if (!isShared) tables.storageMap.delete(STORAGE_MAP_KEY)
    })
    // A full device does without this flag. So does an encrypted one, whose key goes only if nothing is stored.
    if (!isShared && expectsUser && !this.#connect)
      await this.#update(
        (map) => map,
        () => true,
      )
    if (isShared && (await this.#update(others))) return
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

  /** Resolves to the error if the map was read and changed, but could not be saved. */
  async #update(
    change: (map: StorageMap) => StorageMap,
    expects = (before: boolean) => before,
  ): Promise<{ error: unknown } | undefined> {
    let isRead = false
    try {
      await this.#database(this.#host.name).changeShared(async (tables) => {
        const [row, mark] = await Promise.all([
          tables.storageMap.get(STORAGE_MAP_KEY),
          tables.records.get(ENCRYPTED_KEY),
        ])
        if (mark) throw deviceError('STORAGE_ENCRYPTED')
        const before = row?.places ?? {}
        const places = change(this.#withNamedTokens(before))
        const expectsUser = expects(row?.expectsUser === true) || undefined
        isRead = true
        if (JSON.stringify(places) !== JSON.stringify(before) || expectsUser !== row?.expectsUser)
          tables.storageMap.put({
            key: STORAGE_MAP_KEY,
            places,
            ...(expectsUser && { expectsUser }),
          })
      })
      this.#namedTokens.clear()
      return undefined
    } catch (error) {
      if (!isRead || isReused(error)) throw error
      return { error }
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
    database.beforeTransaction = this.beforeTransaction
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
