import { isGlob } from '../../../core/path.ts'
import type { Found } from '../../../core/query/options.ts'
import type { Hello } from '../../connection.ts'
import type { Entry } from '../../entry.ts'
import { type ClientError, clientError } from '../../error.ts'
import { readOf } from '../../find.ts'
import { LAST_USER, type UserScope } from '../../identity.ts'
import type { SharedWatch } from '../../shared-watch.ts'
import type { Draft, PendingWrite, Written } from '../../writes.ts'
import { deviceError } from '../device-error.ts'
import { storageError } from '../error.ts'
import type { OfflineHost } from '../host.ts'
import { checkRequest } from '../node-requests.ts'
import { tellTabs } from '../outbox/outbox.ts'
import { pendingIn, unsentIn, WRITE_TABLES } from '../outbox/outbox-store.ts'
import { Quota } from '../storage/quota.ts'
import type { StorageMap } from '../storage/schema.ts'
import { Timer } from '../timer.ts'
import { eraseAllUsers } from './bare-databases.ts'
import type { EncryptedDatabases } from './encrypted-databases.ts'
import {
  authorOf,
  drainedInto,
  isAbandoned,
  isPersonal,
  mayBeKnownUser,
  ownerOf,
  principalOf,
  reservedFor,
  reserverOf,
  selectByPrincipal,
  selectByToken,
  storagesOfNobody,
  type StorageUser,
  userOf,
} from './storage-map.ts'
import { Storages } from './storages.ts'
import { StrandedWork } from './stranded.ts'
import { SyncSession, type Users } from './sync-session.ts'
import { copyUnreferenced, type Takeover, takeOver } from './takeover.ts'
import { UserSession } from './user-session.ts'
import type { EraseOptions, UserStorage } from './user-storage.ts'

const REOPEN_MS = 1000

const KEY_ERROR = /^SKERRY_(ENCRYPTION_KEY_|STORAGE_ENCRYPTED|STORAGE_DAMAGED)/

const COPIES_ERASED =
  'erase() has discarded entries that the node has lost; check sync.state.setAside first, or set the option strict'

const LAST_USER_SHOWN =
  "Skerry: the token function failed, so the last user's offline data is shown; return '' if nobody is signed in"

/**
 * Chooses the storage to open next, and returns the map with its name under the key `last`. `before` describes the
 * storage in use, and `before.busy` is true if that has unsent writes or files.
 */
type Choice = (
  map: StorageMap,
  user: StorageUser,
  before: { name: string; busy: boolean },
) => StorageMap

/** Returns the name that a node has given to the scope's user. Nodes of release 0.1.0 give none. */
function holderOf({ isGreeted, principal }: UserScope): string | undefined {
  return isGreeted ? principal : undefined
}

function choiceFor(holder: string | undefined): Choice {
  if (holder === undefined) return selectByToken
  return (map, user, before) => selectByPrincipal(map, user, { holder, ...before })
}

interface WaitingCall {
  readonly scope: UserScope
  resolve(session: UserSession): void
  reject(error: ClientError): void
}

/**
 * Opens the storage of the current scope, and owns what all users share. It lasts as long as its client. This file and all that
 * it imports are loaded on demand.
 */
export class Device implements Users {
  /** Set while the key of an encrypted storage is wrong, missing or damaged. No call may then bypass the storage. */
  keyError: ClientError | undefined
  /** The number of the user's undelivered writes that closing has found outside the open storage. */
  unloadedWrites = 0
  readonly #host: OfflineHost
  readonly #storages: Storages
  readonly #encrypted: EncryptedDatabases | undefined
  readonly #quota: Quota
  readonly #stranded: StrandedWork
  readonly #reopenTimer: Timer
  /** The session that was opened last for each scope. */
  readonly #sessions = new WeakMap<UserScope, UserSession>()
  /** The scopes that ended before one of their changes was stored. */
  readonly #interrupted = new WeakSet<UserScope>()
  /** The changes that wait for their session, in the order of their calls. */
  #waiting: WaitingCall[] = []
  /** The scope of the newest switch. */
  #scope: UserScope
  /** The scope whose data the watches and the sync state show; undefined once that is withdrawn. */
  #shown: UserScope | undefined
  /** The end of the chain of all switches so far. */
  #opening: Promise<UserSession>
  /** The session that was opened last. It stays while the user is checked again. */
  #latest: UserSession | undefined
  /** The same, but undefined while a switch is under way. */
  #current: UserSession | undefined
  /** The error of the newest switch. */
  #failure: ClientError | undefined
  #sync: SyncSession | undefined
  #highestTimestampRead = 0n
  /** True if a call has come since the opening that is under way has got its key. */
  #isRetryDue = false
  #isClosed = false

  constructor(host: OfflineHost, encrypted?: EncryptedDatabases) {
    this.#host = host
    this.#encrypted = encrypted
    this.#quota = new Quota(host.platform, host.status, () => this.#storages.all)
    this.#storages = new Storages(host, (write) => this.#quota.run(write), encrypted?.connect)
    this.#stranded = new StrandedWork(host, this.#storages)
    this.#reopenTimer = new Timer(host.platform)
    this.#scope = this.#shown = host.identity.current!
    if (this.#scope.key === LAST_USER && !host.device)
      host.platform.globals.console?.warn(LAST_USER_SHOWN)
    this.#opening = this.#openForToken(userOf(host, this.#scope))
    void this.#activate(this.#opening).then(() => this.#reportStranded())
  }

  get latest(): UserSession | undefined {
    return this.#latest
  }

  get showsFormerUser(): boolean {
    return this.#shown?.state === 'ended'
  }

  shows(scope: UserScope): boolean {
    return this.#shown?.newest === scope.newest
  }

  session(): Promise<UserSession> {
    return this.#opening
  }

  /** Runs `use` on the current session. Runs it again if the device has switched to another meanwhile. */
  async withSession<T>(use: (session: UserSession) => T | Promise<T>): Promise<T> {
    const opening = this.#opening
    const session = await opening.catch((error: unknown) => {
      if (opening === this.#opening) throw storageError(error)
    })
    // Skip a session that was replaced while it opened, or a watch would show the previous user's values.
    if (!session || opening !== this.#opening) return this.withSession(use)
    const result = await use(session)
    return opening === this.#opening ? result : this.withSession(use)
  }

  /**
   * Resolves to the session for a change by this user, once all switches have ended. Calls keep their order.
   * @throws SKERRY_USER_CHANGED
   */
  sessionFor(scope: UserScope): Promise<UserSession> {
    return new Promise((resolve, reject) => {
      const call = { scope, resolve, reject }
      scope.identified?.catch(reject)
      if (!this.#serve(call)) this.#waiting.push(call)
    })
  }

  /** Asks for the key again, so that a new call does not fail for an answer that the user has corrected since. */
  retryKey(): void {
    if (this.#isClosed || !this.#encrypted?.outdateAnswer()) return
    if (this.#failure) void this.#reopen()
    else this.#isRetryDue = true
  }

  /** Closes the session of a user who has gone, and switches to the storage of the current scope. */
  followUser(): void {
    if (this.#isClosed) return
    const scope = this.#host.identity.current!
    if (scope !== this.#scope) {
      this.#scope = scope
      void this.#switch(choiceFor(holderOf(scope)))
    }
    if (this.showsFormerUser) {
      this.#latest?.close().catch((error: unknown) => this.failed(error))
      this.#withdraw()
    }
    this.#serveWaiting()
  }

  /** True if this scope has writes that the current one won't deliver. */
  async hasLeftWrites(scope: UserScope): Promise<boolean> {
    if (this.#host.device) return false
    const open = await this.withSession(({ stored }) => stored.name)
    const { map } = this.#storages
    const names = new Set<string | undefined>()
    for (let each: UserScope | undefined = scope; each; each = each.joined) {
      if (this.#interrupted.has(each)) return true
      names.add(this.#sessions.get(each)?.stored.name)
      if (each.principal) names.add(map[`h${each.principal}`])
      else if (each === scope.newest) names.add(map[each.key])
    }
    // The current user's own storage is next, if the open one is only being emptied.
    names.delete(map[`h${this.#scope.principal}`])
    for (const { name, storage } of this.#storages.all) {
      if (name === open || !names.has(name)) continue
      const pending = await storage
        .read(['outbox'], pendingIn)
        .catch((error: unknown) => Promise.reject(storageError(error)))
      if (pending.length > 0) return true
    }
    return false
  }

  /** Handles a new connection. Resolves once the storage of its user is open, or has failed to open. */
  connect(greeting: Hello): Promise<void> {
    this.#sync = new SyncSession(this.#host, this, greeting)
    const { signal } = this.#sync
    // The switch to the connection's user reports a storage that has failed to open.
    this.#opening.then(
      ({ setAside }) => signal.aborted || setAside.greeted(greeting),
      () => undefined,
    )
    // A new connection has cleared the last error.
    void this.#sync.started.then(() => this.#reportStranded())
    return this.#sync.started
  }

  clockStepped(): void {
    // At once, since the refusal of a delivery may follow.
    this.#latest?.outbox.lost()
    this.#sync?.clockStepped().catch(() => this.#host.reconnect())
  }

  disconnect(): void {
    this.#sync?.end()
    this.#sync = undefined
    this.#latest?.disconnect()
  }

  async switchTo(holder: string | undefined): Promise<void> {
    await this.#switch(choiceFor(holder))
    await this.#latest?.loaded
    await this.#latest?.checked
    if ((this.#host.device || holder) && !this.#isClosed)
      await this.#takeOverOthers(holder).catch((error: unknown) => this.failed(error))
  }

  isDraining(principal: string): boolean {
    return this.#storages.map['last'] !== this.#storages.map[`h${principal}`]
  }

  /** Reads from the node, stores the result in the connected user's replica, and answers from that replica. */
  async fetch(target: string): Promise<Found<Entry>> {
    const askedAtMs = this.#host.platform.nowMs()
    const request = isGlob(target) ? readOf('list', target) : checkRequest(target)
    const json = await this.#host.read(request, target)
    if (this.#sync === undefined) throw clientError('CONNECTION_LOST')
    const { replica } = await this.#sync.ready()
    return replica.take(target, json, askedAtMs)
  }

  needsSubscription(shared: SharedWatch): boolean {
    return this.#latest?.replica.needsSubscription(shared) ?? !this.keyError
  }

  /** Sends writes past the outbox, and stores their results. */
  async writeThrough(
    scope: UserScope,
    drafts: Draft[],
    send: (drafts: Draft[]) => Promise<Written[]>,
  ): Promise<Written[]> {
    if (this.keyError) throw this.keyError
    const session = this.#latest
    const sendNow = async () => {
      // Another user may have signed in while the references were stored.
      if (!this.#host.status.state.online || session !== this.#latest)
        throw clientError('CONDITION_UNCHECKED')
      if (scope.state !== 'current') throw clientError('USER_CHANGED')
      return send(drafts)
    }
    const results = await (session?.files.writeThrough(drafts, sendNow) ?? sendNow())
    await session?.replica.reread(results).catch((error: unknown) => this.failed(error))
    // The node does not record this device as the writer, so a tab that lacked the result would conflict with it.
    await session?.replica.trySave()
    return results
  }

  /**
   * Delivers all writes, compares the synced globs with the node, and saves them. Returns false if the connection ends
   * or the user changes first.
   * @param queued resolves once the outbox has all writes so far
   * @param changed resolves at the next change of the sync state
   */
  async catchUp(
    queued: Promise<unknown> | undefined,
    changed: () => Promise<void>,
  ): Promise<boolean> {
    const [sync, opening] = [this.#sync, this.#opening]
    const lasts = () => sync === this.#sync && opening === this.#opening
    try {
      const session = await opening
      const { stored, replica, outbox } = session
      await Promise.all([queued, sync?.requeued])
      while (lasts() && outbox.writes.length > 0) await changed()
      const later = await this.#storageAfter(stored)?.storage.read(['outbox'], pendingIn)
      if (later?.length) while (lasts()) await changed()
      // The change to that storage may have begun.
      await sync?.started
      if (!lasts()) return false
      await session.rereadLists()
      await replica.refresh()
      while (lasts() && !replica.isCaughtUp()) await changed()
      if (lasts()) await replica.save()
      if (lasts()) await replica.store.indexer.buildDeclared()
      const delivered = [stored.name, ...this.#takenOverNames()]
      for (const name of delivered) this.#encrypted?.assertNoLostWrite(name)
    } catch (error) {
      if (lasts()) throw storageError(error)
    }
    return lasts()
  }

  /** Counts the current user's undelivered writes and files, and under `strict` their set-aside copies. */
  countUnsent(): Promise<number> {
    return this.withSession(async (session) => {
      const open = session.stored
      const map = await this.#storages.readMap()
      const own = this.#storageAfter(open, map) ?? open
      let count = 0
      for (const name of new Set([
        open.name,
        own.name,
        ...reservedFor(map, ownerOf(map, own.name)),
      ])) {
        const { storage, copies } = this.#storages.named(name)
        if (name !== open.name) count += await storage.read(WRITE_TABLES, unsentIn)
        if (this.#host.strict) count += await copies.count()
      }
      return (await session.countUnsent()) + count
    })
  }

  /** If connected, withdraws the reports of the device and its refused writes, and reports its erased copies. */
  reportErase(): void {
    if (this.#current === undefined) return
    const { stored, outbox, setAside } = this.#current
    setAside.reportErase()
    const stays = ({ author }: PendingWrite) =>
      author && !this.#mayErase(this.#storages.map, stored, author)
    this.#sync?.report({
      writes: outbox.writes.filter(stays),
      refused: outbox.refused.filter(({ write }) => stays(write)),
      deviceIds: outbox.deviceIds,
    })
    this.#sync?.reportDevice(true)
  }

  async close(erase?: EraseOptions): Promise<void> {
    if (erase?.allUsers) return this.#eraseAllUsers()
    if (!erase) this.#encrypted?.cancel()
    this.#isClosed = true
    this.#stranded.close()
    this.#sync?.end()
    this.#reopenTimer.cancel()
    try {
      const session = this.#current ?? (await this.withSession((last) => last))
      await session.close()
      const later = this.#storageAfter(session.stored)
      if (erase) await this.#eraseUser(session.stored, erase)
      else if (later) {
        const { writes, refused } = await later.writes.outgoing()
        this.unloadedWrites = writes.length + refused.length
      }
    } finally {
      this.#quota.close()
      await this.#storages.close()
    }
    if (erase) await this.#encrypted?.dropUnusedKey()
  }

  /** Reports a failure in the sync state. */
  failed(error: unknown): void {
    if (!this.#isClosed) this.#host.status.change({ lastError: storageError(error) })
  }

  /** Returns the user's own storage, if the open one is that of their new token and is only being emptied. */
  #storageAfter(open: UserStorage, map = this.#storages.map): UserStorage | undefined {
    const known = this.#storages.map
    const moved = drainedInto(known, map, open.name)
    // A newer reservation may be that of the storage's next user.
    const holder =
      holderOf(this.#scope) ?? (moved ? ownerOf(map, moved) : reserverOf(known, open.name))
    const name = holder && map[`h${holder}`]
    return name && name !== open.name ? this.#storages.named(name) : undefined
  }

  #serveWaiting(): void {
    this.#waiting = this.#waiting.filter((call) => !this.#serve(call))
  }

  /** Gives a call its session or its error. Returns false if it has to wait. */
  #serve(call: WaitingCall): boolean {
    const scope = call.scope.newest
    if (scope.state === 'pending' || !(this.#current ?? this.#failure)) return false
    const own = this.#sessions.get(scope)
    if (this.#failure) call.reject(this.#failure)
    // With `device`, the next user would deliver the change anyway.
    else if (scope === this.#scope || this.#host.device) call.resolve(this.#current!)
    // A new token may be the same user's or another's. The caller's own storage is right for both.
    else if (scope.state === 'undecided' && own && authorOf(this.#storages.map, own.stored.name))
      call.resolve(own)
    else {
      this.#interrupted.add(scope)
      call.reject(clientError('USER_CHANGED'))
    }
    return true
  }

  /** Erases the open storage and its user's own. Another tab may have given either to the next user. */
  async #eraseUser(open: UserStorage, options: EraseOptions): Promise<void> {
    const [known, map] = [this.#storages.map, await this.#storages.readMap()]
    const later = this.#storageAfter(open, map)
    // A drained storage that is still reserved for this user is erased with their own.
    const isLeft =
      later && drainedInto(known, map, open.name) && Object.values(map).includes(open.name)
    if (!isLeft) await this.#eraseFor(open, options)
    if (later) await this.#eraseFor(later, options)
    else if (
      !this.#scope.isGreeted &&
      !reserverOf(known, open.name) &&
      mayBeKnownUser(known, open.name)
    )
      this.#reportUnknownUser()
  }

  /**
   * Erases the caller's storage. An app may remove the token first, so without one, any user may be meant. But the
   * caller may be a guest too, so the unsent work of users is then kept.
   */
  async #eraseFor(own: UserStorage, { unsent }: EraseOptions): Promise<void> {
    const map = await this.#storages.readMap()
    const isOwn = (author: string) => this.#mayErase(map, own, author)
    let isComplete = true
    for (const name of [...reservedFor(map, ownerOf(map, own.name)), own.name])
      if (!(await this.#erase(this.#storages.named(name), { unsent, isOwn }))) isComplete = false
    const ofNobody = storagesOfNobody(map)
    for (const name of new Set(ofNobody.includes(own.name) ? Object.values(map) : [])) {
      if (name === own.name) continue
      try {
        const options = { unsent: unsent && ofNobody.includes(name) }
        if (!(await this.#erase(this.#storages.named(name), options))) isComplete = false
      } catch (error) {
        if (storageError(error).code !== 'SKERRY_WRITES_UNSENT') throw error
        isComplete = false
      }
    }
    if (!isComplete) throw deviceError('ERASE_INCOMPLETE')
  }

  /** Only warns without `strict`, since the erase is complete if the user is new to this device. */
  #reportUnknownUser(): void {
    const error = deviceError('ERASE_USER_UNKNOWN')
    if (this.#host.strict) throw error
    this.#host.warn(error.message)
  }

  async #eraseAllUsers(): Promise<void> {
    // Closing fails if no storage could be opened, as without the key.
    await this.close().catch(() => undefined)
    await eraseAllUsers(this.#host)
  }

  async #erase(stored: UserStorage, options: EraseOptions): Promise<boolean> {
    const copies = options.unsent ? 0 : await stored.copies.count()
    // An app that only reads has no reason to expect a refusal, which would leave its user signed in.
    if (copies > 0 && this.#host.strict) throw clientError('WRITES_UNSENT', copies)
    const isComplete = await stored.erase(options)
    if (copies > 0) this.#host.warn(COPIES_ERASED)
    tellTabs(this.#host.platform, stored.name, 'erased')
    // The next takeover finds spared work only by the map.
    if (isComplete) await this.#storages.unassign(stored.name)
    return isComplete
  }

  #mayErase(map: StorageMap, own: UserStorage, author: string): boolean {
    return author === ownerOf(map, own.name) || this.#isOfDevice(map, own)
  }

  /** True for the storage of the device's own token, which decides on the work of all users. */
  #isOfDevice(map: StorageMap, { name }: UserStorage): boolean {
    return this.#host.device && ownerOf(map, name) !== undefined && !isPersonal(map, name)
  }

  /** Switches to the storage that `choose` selects, once all earlier switches have ended. */
  async #switch(choose: Choice): Promise<void> {
    // Another user may sign in meanwhile, whose token must not be mapped to this user's storage.
    const [user, holder] = [userOf(this.#host, this.#scope), holderOf(this.#scope)]
    const before = this.#opening.catch(() => undefined)
    this.#current = this.#failure = undefined
    this.#opening = before.then(async (open) =>
      this.#openChosen(open ?? (await this.#openForToken(user, holder)), user, choose),
    )
    const session = await this.#activate(this.#opening)
    if (session === undefined || session === (await before)) return
    this.#reportStranded()
    // The values shown so far belong to another user.
    for (const shared of this.#host.watches.values()) {
      shared.clear()
      shared.notify()
      this.#host.reopenWatch(shared)
    }
  }

  /** Takes the previous user's data off the screen. */
  #withdraw(): void {
    this.#shown = undefined
    for (const shared of this.#host.watches.values()) {
      shared.clear()
      shared.notify()
    }
    this.#host.status.change({
      refused: [],
      overruled: [],
      conflicts: [],
      kept: undefined,
      setAside: undefined,
    })
  }

  /** Makes a session the current one once it is open, unless another switch has begun. Tries again after a failure. */
  async #activate(opening: Promise<UserSession>): Promise<UserSession | undefined> {
    const scope = this.#scope
    this.#reopenTimer.cancel()
    try {
      const session = await opening
      const { map } = this.#storages
      const owner = ownerOf(map, session.stored.name)
      const holder = holderOf(scope)
      this.keyError = undefined
      this.#isRetryDue = false
      this.#shown = scope
      // A cookie leads to the last user's storage, though the node may have named another user by now.
      if (owner === undefined || holder === undefined || owner === holder)
        this.#sessions.set(scope, session)
      else if (opening === this.#opening) void this.#switch(choiceFor(holder))
      this.#host.identity.lookUp((key) => principalOf(map, key))
      if (opening !== this.#opening) return session
      this.#current = session
      session.outbox.observe(this.#highestTimestampRead)
      if (!this.#isClosed) this.#sync?.attach(session)
      return session
    } catch (error) {
      const failure = storageError(error)
      // A listener that reads at each change of the sync state would otherwise cause retries without end.
      const isRepeat =
        failure.code === this.keyError?.code &&
        failure.code === this.#host.status.state.lastError?.code
      if (KEY_ERROR.test(failure.code)) this.keyError = failure
      if (this.#isRetryDue && !this.#isClosed) void this.#reopen()
      if (opening === this.#opening) this.#failure = failure
      // Without a storage, the watches show what the node sends.
      if (this.#shown !== scope) this.#withdraw()
      this.#shown = scope
      if (!isRepeat) this.failed(failure)
      if (!this.#isClosed && opening === this.#opening)
        this.#reopenTimer.set(REOPEN_MS, () => void this.#reopen())
      return undefined
    } finally {
      this.#serveWaiting()
    }
  }

  /** Reopens the user's storage after a failure. Then reconnects, to learn the user and the node's time. */
  async #reopen(): Promise<void> {
    this.#isRetryDue = false
    this.disconnect()
    await this.#switch(selectByToken)
    if (this.#current !== undefined && !this.#isClosed) this.#host.reconnect()
  }

  async #openForToken(user: StorageUser, holder?: string): Promise<UserSession> {
    const stored = await this.#storages.select((map) => {
      // A known user's new token needs no temporary storage, for which a full device has no room.
      const own = holder && !map[user.key] && map[`h${holder}`]
      return selectByToken(own ? { ...map, [user.key]: own } : map, user)
    })
    return this.#open(stored)
  }

  async #openChosen(open: UserSession, user: StorageUser, choose: Choice): Promise<UserSession> {
    const { stored } = open
    try {
      const busy = (await stored.writes.outgoing()).writes.length > 0 || open.files.isSending
      const known = this.#storages.map
      let isStale = false
      const next = await this.#storages.select((map) => {
        // The storage may have the next user's writes by now, while the session still has the former's entries.
        const moved = drainedInto(known, map, stored.name)
        isStale = moved !== undefined
        return choose(map, user, { name: moved ?? stored.name, busy: busy && !isStale })
      }, stored.name)
      if (next === stored && !open.isClosed && !isStale) return open
      const { map } = this.#storages
      // Another tab may have left the storage with work that belongs to the previous user.
      const reserver = reserverOf(map, stored.name)
      const isDrained =
        isAbandoned(map, stored.name) && (!reserver || map[`h${reserver}`] === next.name)
      if (isDrained) tellTabs(this.#host.platform, stored.name)
      const closing = open.close()
      // Both closing and opening may wait for a load.
      if (!isDrained) this.#withdraw()
      await closing
      if (isDrained) {
        // Move the writes that were refused while the old storage was drained to their user's own storage.
        await next.storage.open()
        await this.#moveAll(stored, next)
      }
      return await this.#open(next)
    } catch (error) {
      this.#latest = undefined
      await open.close()
      throw error
    }
  }

  /** Follows the token to its user's storage if another tab has drained this one, which the next user may get. */
  async #leaveIfDrained({ name, storage }: UserStorage): Promise<void> {
    const [{ map }, { key }, opening] = [this.#storages, this.#scope, this.#opening]
    const isTemporary = !ownerOf(map, name) && !storagesOfNobody(map).includes(name)
    if (!isTemporary || key === LAST_USER || map[key] !== name) return
    // An erase closes the client instead.
    const current = storage.mayBeErased ? name : (await this.#storages.readMap())[key]
    if (current !== name && opening === this.#opening && !this.#isClosed)
      await this.#switch(selectByToken)
  }

  /** Moves all that is left in a temporary storage into its user's own. */
  async #moveAll(
    from: UserStorage,
    into: UserStorage,
    how: Pick<Takeover, 'withStep'> = {},
  ): Promise<void> {
    await this.#takeOver(from, into, { takesAll: true, ...how })
    await into.writes.conflicts.add(await from.writes.conflicts.all())
    await into.copies.add(await from.copies.all())
    await into.lists.copyFrom(from.lists)
    await from.recycle()
  }

  async #open(stored: UserStorage): Promise<UserSession> {
    const session = new UserSession(stored, {
      ...this.#host,
      quota: this.#quota,
      observe: (timestamp) => this.#observe(timestamp),
      changed: () => this.#current && this.#sync?.changed(this.#current),
      changedElsewhere: () => this.#leaveIfDrained(stored),
      failed: (error) => this.failed(error),
      erased: () => this.#isClosed || this.#host.erased(),
    })
    // An app needs the user's id for its offline writes too.
    const principal = ownerOf(this.#storages.map, stored.name)
    if (!this.#host.isConnected() && principal !== this.#host.status.state.principal)
      this.#host.status.change({ principal, rights: undefined, roles: undefined })
    await session.load()
    return (this.#latest = session)
  }

  #reportStranded(): void {
    // A storage in memory means that the browser forbids a look at its databases.
    if (this.#latest === undefined || this.#host.status.state.storage === 'memory') return
    this.#stranded.report().catch((error: unknown) => this.failed(error))
  }

  /** Advances the client's logical clock past a timestamp that was read, so that later writes win over it. */
  #observe(timestamp: bigint): void {
    if (timestamp > this.#highestTimestampRead) this.#highestTimestampRead = timestamp
    this.#current?.outbox.observe(timestamp)
  }

  /** Adopts the unsent work of the user's former tokens and of nobody, and with `device` that of all other users. */
  async #takeOverOthers(principal: string | undefined): Promise<void> {
    const { stored, outbox, files } = await this.#opening
    const { map } = this.#storages
    // The open storage may be one that is only being emptied, or already that of the next user.
    if (principal !== undefined && map[`h${principal}`] !== stored.name) return
    for (const name of reservedFor(map, principal)) {
      const temporary = this.#storages.named(name)
      if (await temporary.isEmpty()) continue
      // Another tab may have given the storage to the next user while it was empty.
      if (reserverOf(await this.#storages.readMap(), name) !== principal) continue
      await this.#moveAll(temporary, stored, { withStep: outbox.withStep })
      await outbox.adopted()
      await files.load()
    }
    const names = new Set(this.#takenOverNames())
    names.delete(stored.name)
    if (names.size === 0) return
    let taken = 0
    for (const name of names)
      taken += await this.#takeOver(this.#storages.named(name), stored, {
        withStep: outbox.withStep,
      })
    if (taken > 0) await outbox.adopted()
    try {
      for (const name of names)
        await copyUnreferenced(this.#storages.named(name).files, stored.files)
    } finally {
      await files.load()
    }
  }

  #takenOverNames(): string[] {
    const { map } = this.#storages
    return this.#host.device ? Object.values(map) : storagesOfNobody(map)
  }

  #takeOver(
    from: UserStorage,
    into: UserStorage,
    how: Pick<Takeover, 'takesAll' | 'withStep'>,
  ): Promise<number> {
    const { platform } = this.#host
    const { map } = this.#storages
    const [reserver, taker] = [reserverOf(map, from.name), ownerOf(map, into.name)]
    const author = authorOf(map, from.name) ?? (reserver === taker ? undefined : reserver)
    const isDevice = this.#isOfDevice(map, into)
    return takeOver(from.storage, into.storage, { platform, author, taker, isDevice, ...how })
  }
}
