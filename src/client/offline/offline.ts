import type { Hello } from '../connection.ts'
import type { Entry } from '../entry.ts'
import { type ClientError, clientError } from '../error.ts'
import { readOf } from '../find.ts'
import type { SharedWatch } from '../shared-watch.ts'
import { delivered, type Undone } from '../status.ts'
import {
  assertSendable,
  batchJson,
  type Draft,
  type WriteOptions,
  type Written,
  written,
} from '../writes.ts'
import type { Count, Found } from '../../core/query/options.ts'
import { isGlob } from '../../core/path.ts'
import { patternOf } from '../../core/query/target.ts'
import type { DeviceFiles } from './files/device-files.ts'
import { storageError } from './error.ts'
import type { FileStore } from './files/file-store.ts'
import type { Replica } from './replica/replica.ts'
import type { OfflineHost } from './host.ts'
import type { Outbox } from './outbox/outbox.ts'
import type { UserStorage, Quota } from './storage/quota.ts'
import type { StorageMap, StorageUser } from './session/storage-map.ts'
import type { Storage } from './storage/storage.ts'

interface OpenStorage {
  readonly name: string
  readonly storage: Storage
  readonly outbox: Outbox
  readonly replica: Replica
  readonly files: DeviceFiles
}

/** The client's report that the node has refused none of its writes. A node assumes this on each new connection. */
const NONE_REFUSED = '{"count":0,"path":"","code":""}'

const REOPEN_MS = 1000

/**
 * Chooses the offline storage to open next. Returns `storageMap` with the chosen name under the key `last`. `before`
 * describes the storage in use, and `before.busy` is true if that has unsent writes.
 */
type StorageChoice = (
  storageMap: StorageMap,
  user: StorageUser,
  before: { name: string; busy: boolean },
) => StorageMap

/** Offline mode: keeps entries and queues writes in an outbox on this device. Each principal has a separate storage. */
export class Offline {
  readonly #host: OfflineHost
  readonly #module: Promise<typeof import('./device.ts')>
  readonly #storages = new Map<string, Storage>()
  #storageMap: StorageMap = {}
  #quota: Quota | undefined
  #opening: Promise<OpenStorage>
  /** The open offline storage of the current user; undefined while it is being selected. */
  #current: OpenStorage | undefined
  /** The entries of the storage that was opened last. Unlike `#current`, it stays while the user is checked. */
  #replica: Replica | undefined
  #files: DeviceFiles | undefined
  /** Resolves once the storage of the connection's user is open. */
  #greeted: Promise<void> | undefined
  /** Resolves once the refused writes that this connection tries again are pending. */
  #requeued: Promise<void> | undefined
  /** Resolves once reads show all writes so far. */
  #queued: Promise<unknown> | undefined
  /** Resolves once the last write with a condition has ended. */
  #checked: Promise<unknown> | undefined
  #hello: Hello | undefined
  #disconnects = 0
  #lastReport = NONE_REFUSED
  #highestStampRead = 0n
  #closed = false
  /** True once another tab has erased the storage in use. */
  #isErased = false
  /** True if the client was closed before it knew its user, and so opens no storage. */
  #isAbandoned = false
  /** Identifies the current user's offline storage. It is the subject of the user's JWT, or a hash of the token. */
  #tokenKey: string | undefined
  #identified!: () => void
  /** True while a storage is open only to deliver the writes that were made before the node identified the user. */
  #isTemporary = false
  #cancelReopen: (() => void) | undefined

  constructor(host: OfflineHost) {
    this.#host = host
    this.#module = host.platform.load(() => import('./device.ts'))
    const identified = new Promise<void>((resolve) => (this.#identified = resolve))
    const first: Promise<OpenStorage> = identified.then(async () => {
      if (this.#tokenKey === undefined) throw clientError('CLIENT_CLOSED')
      const opened = await this.#open()
      return this.#opening === first ? this.#activate(opened) : opened
    })
    this.#opening = first
    void this.#reopenOnFailure(this.#opening)
  }

  /** Switches to the storage of the token's user. Undefined keeps the last one, while the token is unavailable. */
  identify(token: string | undefined): void {
    const before = this.#tokenKey
    const key = token === undefined ? (before ?? 'last') : tokenKey(token)
    if (key === before || this.#isAbandoned) return
    this.#tokenKey = key
    if (before === undefined) this.#identified()
    else void this.#switchStorage()
  }

  /** Advances the client's logical clock past a stamp that was read, so that later writes win over it. */
  #observe(stamp: bigint): void {
    if (stamp > this.#highestStampRead) this.#highestStampRead = stamp
    this.#current?.outbox.observe(stamp)
  }

  /** Handles a new connection: switches to the local storage of the user that the node has authenticated. */
  opened(greeting: Hello): Promise<void> {
    return (this.#greeted = this.#greet(greeting))
  }

  async #greet(greeting: Hello): Promise<void> {
    const losses = this.#disconnects
    const { selectByPrincipal, withLiveClock } = await this.#module
    const hello = await withLiveClock(this.#host.platform, greeting, () =>
      this.#host.ask('"op":"ping","path":"time"'),
    )
    if (losses !== this.#disconnects) return
    this.#hello = hello
    const { principal: holder } = hello
    // Nodes of release 0.1.0 name no principal.
    if (holder === undefined) await this.#switchStorage()
    else {
      await this.#switchStorage((storageMap, user, before) => {
        const next = selectByPrincipal(storageMap, user, { holder, ...before })
        this.#isTemporary = next['last'] !== next[`h${holder}`]
        return next
      })
    }
    if (this.#host.device || holder)
      await this.#takeOver().catch((error: unknown) => this.#failed(error))
  }

  /** Takes the unsent work that was made while nobody was signed in, and with `device` that of all other users. */
  async #takeOver(): Promise<void> {
    const { storagesOfNobody, takeOver } = await this.#module
    const { name, storage, outbox, files } = await this.#opening
    const storageMap = this.#storageMap
    const others = new Set(
      this.#host.device ? Object.values(storageMap) : storagesOfNobody(storageMap),
    )
    others.delete(name)
    if (others.size === 0) return
    let taken = 0
    for (const other of others) {
      await files.store.takeOver(await this.#storage(other))
      taken += await takeOver(await this.#storage(other), storage, this.#host.platform)
    }
    if (taken > 0) await outbox.adopted()
    await files.load()
  }

  /**
   * Follows a change of the outbox. If the storage was open only to deliver its
   * writes and they are done, switches to the signed-in user's storage.
   */
  #changed(): void {
    if (this.#current === undefined) return
    const { outbox, files } = this.#current
    this.#report(outbox)
    if (outbox.writes.length + files.unsent > 0 || !this.#isTemporary || this.#hello === undefined)
      return
    this.#isTemporary = false
    void this.opened(this.#hello)
  }

  /**
   * Tells the server how many of this client's writes it has refused. Zero is reported only once no write is pending,
   * since a pending write may be a retry of a refused one.
   */
  #report({ writes, refused }: Outbox): void {
    if (this.#hello === undefined || (writes.length > 0 && refused.length === 0)) return
    const { write: { path = '' } = {}, error: { code = '' } = {} } = refused[0] ?? {}
    const report = JSON.stringify({ count: refused.length, path, code })
    if (report === this.#lastReport) return
    this.#lastReport = report
    // A lost report is repeated on the next connection.
    this.#host.ask(`"op":"ping","data":${report}`).catch(() => undefined)
  }

  lost(): void {
    this.#lastReport = NONE_REFUSED
    this.#disconnects++
    this.#hello = undefined
    this.#replica?.lost()
    this.#files?.lost()
    this.#current?.outbox.lost()
  }

  /** Reads a path, glob or query. The node is asked first, unless it is out of reach or the entries are kept. */
  read(target: string): Promise<Found<Entry>> {
    const local = (replica: Replica, isLastResort: boolean) => {
      const found = replica.find(target)
      const mustShow = ({ pending }: Entry) =>
        isLastResort || (pending && !this.#host.isConnected())
      return found.complete || found.some(mustShow) ? found : undefined
    }
    return this.#answer(target, local, async () => {
      const { checkOf } = await this.#module
      const askedAtMs = this.#host.platform.nowMs()
      const json = await this.#host.read(
        isGlob(target) ? readOf('list', target) : checkOf(target),
        target,
      )
      const losses = this.#disconnects
      await this.#greeted
      const { replica } = await this.#opening
      if (losses !== this.#disconnects) throw clientError('CONNECTION_LOST')
      return replica.take(target, json, askedAtMs)
    })
  }

  count(target: string): Promise<Count> {
    const remote = async () =>
      JSON.parse(await this.#host.read(readOf('list', target), target)) as Count
    return this.#answer(target, (replica) => replica.count(target), remote)
  }

  async #answer<T>(
    target: string,
    local: (replica: Replica, isLastResort: boolean) => T | undefined,
    remote: () => Promise<T>,
  ): Promise<T> {
    const host = this.#host
    await this.#queued
    const isLocal = (replica: Replica) => !host.isConnected() || replica.keeps(target)
    const known = await this.#read(async ({ replica }) => isLocal(replica) && local(replica, false))
    if (known) return known
    try {
      if (!host.isUnreachable()) return await remote()
    } catch (error) {
      if (!/^SKERRY_(OFFLINE|CONNECTION_LOST)$/.test((error as ClientError).code)) throw error
    }
    const part = await this.#read(async ({ replica }) => local(replica, true))
    if (part) return part
    throw clientError('OFFLINE', `too little is kept of '${patternOf(target)}'`)
  }

  /** Takes the value that a watch has just received. Without a storage, shows it as it is. */
  received(shared: SharedWatch): void {
    if (this.#replica) void this.#replica.received(shared)
    else shared.show(shared.held!.value)
  }

  needsSubscription(shared: SharedWatch): boolean {
    return this.#replica?.needsSubscription(shared) ?? true
  }

  /**
   * Compares the kept globs with the node, and saves them. Returns false if the connection ends first.
   * @param changed resolves at the next change of the sync state
   */
  async catchUp(changed: () => Promise<void>): Promise<boolean> {
    const [losses, opening] = [this.#disconnects, this.#opening]
    const lasts = () => losses === this.#disconnects && opening === this.#opening
    try {
      const { replica, outbox } = await opening
      await Promise.all([this.#queued, this.#requeued])
      while (lasts() && outbox.writes.length > 0) await changed()
      await replica.refresh()
      while (lasts() && !replica.isCaughtUp()) await changed()
      if (lasts()) await replica.save()
    } catch (error) {
      if (lasts()) throw storageError(error)
    }
    return lasts()
  }

  /** Shows what the device has in a new watch, then subscribes it at the node. */
  async openWatch(shared: SharedWatch): Promise<void> {
    try {
      const { replica } = await this.#read(async (opened) => opened)
      replica.watch(shared)
    } catch (error) {
      this.#failed(error)
    }
    // A value that arrives while the storage is being chosen would not be kept. The client subscribes afterwards.
    if (this.#host.status.state.online) this.#host.subscribe(shared)
  }

  async write(drafts: readonly Draft[], { commit }: WriteOptions): Promise<Written[]> {
    const json = batchJson(drafts)
    assertSendable(json)
    if (commit !== undefined) {
      const why = 'with offline, nobody waits for nodes; connect without'
      throw clientError('CLIENT_OPTION_INVALID', 'commit', why)
    }
    // The outbox gets a copy, since the caller may change its objects.
    const copies = JSON.parse(json) as Draft[]
    let queued!: () => void
    const [before, own] = [this.#queued, new Promise<void>((resolve) => (queued = resolve))]
    this.#queued = own.then(() => before)
    try {
      await this.#checked
      const { outbox, replica } = await this.#read(async (opened) => opened)
      for (const { path } of copies) outbox.observe(replica.stampAt(path))
      const { paths, outcome } = await outbox.write(copies, queued)
      // Save what the write was based on too, or a reload right now would show it without that.
      if (outcome === 'pending') await replica.trySave()
      return written(paths, outcome)
    } catch (error) {
      throw storageError(error)
    } finally {
      queued()
    }
  }

  /**
   * Sends writes with conditions straight to the node, in their place among the queued ones. They can't wait in the
   * outbox: their caller needs the answer, and a second delivery would fail on the effect of the first.
   */
  writeChecked(
    drafts: readonly Draft[],
    send: (drafts: Draft[]) => Promise<Written[]>,
  ): Promise<Written[]> {
    const parsed = JSON.parse(batchJson(drafts)) as Draft[]
    const copies = drafts.map((draft, at) => ({ ...draft, data: parsed[at]!.data }))
    const { status } = this.#host
    const isBehind = () => !status.state.online || status.state.pending > 0
    const waits = () => isBehind() && !this.#host.isUnreachable() && !this.#closed
    const done = Promise.all([this.#checked, this.#queued]).then(async () => {
      if (waits()) await delivered(this.#host.platform, status, waits)
      if (isBehind()) throw clientError('CONDITION_UNCHECKED')
      const results = await send(copies)
      results.forEach(({ path }, at) => this.#files?.wrote(path, copies[at]!.data))
      await this.#replica?.reread(results).catch((error: unknown) => this.#failed(error))
      return results
    })
    this.#checked = done.catch(() => undefined)
    return done
  }

  files(): Promise<DeviceFiles> {
    return this.#read(async ({ files }) => files).catch((error: unknown) =>
      Promise.reject(storageError(error)),
    )
  }

  /** Counts undelivered writes and files in the storage. The count in the sync state can be stale, as when tabs share it. */
  async unsent(): Promise<number> {
    try {
      const { writes, refused } = await this.#read(({ storage }) => storage.outgoing())
      const files = await this.files()
      await files.load()
      return writes.length + refused.length + files.unsent
    } catch (error) {
      throw storageError(error)
    }
  }

  async decide(what: 'retry' | 'dismiss', pattern: string, only?: Undone): Promise<void> {
    const { writesAt } = await this.#module
    const { outbox, files } = await this.#opening
    if (what === 'retry') this.#quota?.retry()
    await outbox[what](writesAt(pattern, only))
    if (only !== 'overruled') await files[what](pattern)
  }

  async close(erase: boolean): Promise<void> {
    this.#closed = true
    this.#cancelReopen?.()
    // An erase has to wait for the token, which tells whose data to erase.
    this.#isAbandoned = !erase && this.#tokenKey === undefined
    if (this.#isAbandoned) this.#identified()
    try {
      const { name, storage, outbox, replica, files } = this.#current ?? (await this.#opening)
      files.close()
      outbox.close()
      await replica.close()
      if (this.#isErased) await files.store.abandon()
      if (!erase) return
      await files.store.erase()
      await storage.erase()
      outbox.tellTabs()
      await (await this.#storage(this.#host.name)).unassign(name)
    } catch (error) {
      if (erase) throw storageError(error)
    } finally {
      this.#quota?.close()
      for (const each of this.#storages.values()) each.close()
    }
  }

  /** Runs `find` on the current offline storage. Retries if the client switched to another storage meanwhile. */
  async #read<T>(find: (opened: OpenStorage) => Promise<T>): Promise<T> {
    const opening = this.#opening
    const found = await find(
      await opening.catch((error: unknown) => Promise.reject(storageError(error))),
    )
    return opening === this.#opening ? found : this.#read(find)
  }

  async #open(): Promise<OpenStorage> {
    const { selectByToken } = await this.#module
    const storageMap = await this.#updateStorageMap(selectByToken)
    return this.#openStorage(storageMap['last']!)
  }

  async #reopenOnFailure(opening: Promise<OpenStorage>): Promise<void> {
    this.#cancelReopen?.()
    try {
      await opening
    } catch (error) {
      this.#failed(error)
      if (this.#closed || this.#opening !== opening) return
      this.#cancelReopen = this.#host.platform.after(REOPEN_MS, () => void this.#reopen())
    }
  }

  /** Reopens the user's offline storage after a failure. Then reconnects, to learn the user and the server's time. */
  async #reopen(): Promise<void> {
    this.lost()
    await this.#switchStorage()
    if (this.#current !== undefined && !this.#closed) this.#host.reconnect()
  }

  /** Switches to the local storage that `choose` selects. Default: the token's storage, or else a new one. */
  async #switchStorage(choose?: StorageChoice): Promise<void> {
    const before = this.#opening.catch(() => undefined)
    this.#current = undefined
    const now = (this.#opening = before.then(async (current) => {
      const opened = current ?? (await this.#open())
      return this.#openChosen(opened, choose).catch(async (error: unknown) => {
        opened.outbox.close()
        opened.files.close()
        this.#replica = undefined
        await opened.replica.close()
        throw error
      })
    }))
    void this.#reopenOnFailure(now)
    try {
      const opened = await now
      // Skip this if another switch has begun.
      if (this.#opening === now) this.#activate(opened)
      if ((await before) === opened) return
      // The values shown so far belong to another principal.
      for (const shared of this.#host.watches.values()) {
        shared.clear()
        void this.openWatch(shared)
      }
    } catch (error) {
      this.#failed(error)
    }
  }

  async #openChosen(opened: OpenStorage, choice?: StorageChoice): Promise<OpenStorage> {
    const { name, storage, outbox, replica, files } = opened
    const choose = choice ?? (await this.#module).selectByToken
    const busy = (await storage.outgoing()).writes.length + files.unsent > 0
    const storageMap = await this.#updateStorageMap((before, user) =>
      choose(before, user, { name, busy }),
    )
    const next = storageMap['last']!
    if (next === name) return opened
    files.close()
    outbox.close()
    await replica.close()
    // Clear an unassigned storage, since the next unknown user gets it.
    if (!Object.values(storageMap).includes(name))
      await Promise.all([storage.forget(), files.store.erase()])
    return this.#openStorage(next)
  }

  /** Returns a storage by name, and creates its handle at first use. */
  async #storage(name: string): Promise<Storage> {
    const { Quota, storageOf } = await this.#module
    const { name: base, directory, status, platform, storage: open } = this.#host
    const quota = (this.#quota ??= new Quota(platform, status, () => this.#userStorages()))
    const storage =
      this.#storages.get(name) ??
      storageOf(platform, name, directory, {
        open,
        withEviction: (write) => quota.run(write),
        isFirst: name === base,
      })
    this.#storages.set(name, storage)
    return storage
  }

  async #fileStore(storage: Storage): Promise<FileStore> {
    const { FileStore } = await this.#module
    return new FileStore(this.#host.platform, storage, {
      own: await this.#storage(`${this.#host.name} bytes of files`),
      cache: await this.#storage(`${this.#host.name} bytes of fetched files`),
    })
  }

  #userStorages(): Promise<UserStorage[]> {
    const names = new Set([this.#host.name, ...Object.values(this.#storageMap)])
    return Promise.all(
      [...names].map(async (name) => {
        const storage = await this.#storage(name)
        return { storage, files: await this.#fileStore(storage) }
      }),
    )
  }

  async #updateStorageMap(
    change: (storageMap: StorageMap, user: StorageUser) => StorageMap,
  ): Promise<StorageMap> {
    const user = { base: this.#host.name, key: this.#tokenKey! }
    const storage = await this.#storage(user.base)
    return storage.updateStorageMap((before) => (this.#storageMap = change(before, user)))
  }

  async #openStorage(name: string): Promise<OpenStorage> {
    const { DeviceFiles, Outbox, Replica, lifetimeOf } = await this.#module
    const storage = await this.#storage(name)
    const quota = this.#quota!
    quota.activeUser = undefined
    this.#host.status.change({ storage: lifetimeOf(this.#host.platform, await storage.open()) })
    const failed = (error: unknown) => this.#failed(error)
    const replica: Replica = new Replica(storage, {
      ...{ ...this.#host, failed, quota },
      observe: (stamp) => this.#observe(stamp),
      arrived: (path) => void outbox.arrived(path).catch(failed),
    })
    const files = new DeviceFiles(await this.#fileStore(storage), replica.table, {
      ...{ ...this.#host, name, quota },
      changed: () => this.#changed(),
      tellTabs: () => this.#current?.outbox.tellTabs(),
    })
    await replica.load(name)
    quota.activeUser = { storage, files, entries: replica.store }
    await files.load().catch(failed)
    const outbox = await Outbox.open(storage, {
      ...{ ...this.#host, name },
      onAcknowledged: (writes) => replica.onAcknowledged(writes),
      onConflict: (writes) => void replica.reread(writes).catch(failed),
      changedElsewhere: () => files.load().catch(failed),
      changed: (writes) => {
        replica.setWrites(writes)
        files.setWrites(writes)
        this.#changed()
      },
    }).catch(async (error: unknown) => {
      files.close()
      await replica.close()
      throw error
    })
    storage.onErased = () => {
      if (this.#replica !== replica) return
      this.#isErased = true
      if (!this.#closed) this.#host.erased()
    }
    this.#replica = replica
    this.#files = files
    return { name, storage, outbox, replica, files }
  }

  #activate(opened: OpenStorage): OpenStorage {
    this.#current = opened
    const { outbox } = opened
    outbox.observe(this.#highestStampRead)
    if (this.#hello === undefined || this.#closed) return opened
    opened.replica.opened(this.#hello)
    opened.files.opened()
    this.#requeued = outbox.opened(this.#hello)
    return opened
  }

  #failed(error: unknown): void {
    if (this.#closed) return
    this.#host.status.change({ lastError: storageError(error) })
  }
}

/**
 * Derives a lookup key from an access token, so that the token itself is not stored. JWTs of one subject share a key.
 */
function tokenKey(token: string): string {
  try {
    const claims = atob(token.split('.')[1]!.replaceAll('-', '+').replaceAll('_', '/'))
    const { sub } = JSON.parse(claims) as { sub?: string }
    if (sub) return `j${sub}`
  } catch {
    // It is no JWT.
  }
  let hash = 0
  for (const char of token) hash = Math.imul(hash ^ char.codePointAt(0)!, 16_777_619)
  return `t${hash}`
}
