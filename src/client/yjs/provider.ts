import * as Y from 'yjs'
import { backoffSpanMs } from '../../core/backoff.ts'
import { pathFault } from '../../core/path.ts'
import type { Watch } from '../../core/watch.ts'
import { isYjsChunk } from '../../core/yjs-chunk.ts'
import type { Client } from '../client.ts'
import type { Entry } from '../entry.ts'
import { type ClientError, clientError } from '../error.ts'
import type { UserHandle } from '../identity.ts'
import { Timer } from '../offline/timer.ts'
import type { Platform } from '../platform.ts'
import { nextChange } from '../status.ts'
import { notify, system } from '../system.ts'
import { type AwarenessLike, SharedAwareness } from './awareness.ts'
import { Compactor } from './compactor.ts'
import { documentError } from './error.ts'
import { ProviderEmitter } from './events.ts'
import { DELETION_MARKER } from './format.ts'
import { hasOutbox, type ProviderHost } from './host.ts'
import { OverruledEdits } from './overruled.ts'
import { claim } from './owner.ts'
import { StoredChunks } from './stored.ts'
import { saveOnUnload } from './unloading.ts'
import { hasGap, initialUpdate } from './updates.ts'
import { Writer } from './writer.ts'

const SEAL_IDLE_MS = 60_000
const MAX_SAVE_MS = 60_000
const STORAGE_ERROR = /^SKERRY_(STORAGE|ENCRYPTION)_/

/** The backoff of saves that no edit has caused. A node may refuse or drop the same update again and again. */
const RESEND_MS = { least: 500, most: 60_000 }

/** For each Y.Doc that a provider has left without an edit, that provider and the content at that time. */
const unedited = new WeakMap<Y.Doc, { provider: SkerryProvider; snapshot: Y.Snapshot }>()

/** The path of the document whose content each Y.Doc holds. */
const paths = new WeakMap<Y.Doc, string>()

/** A client, with or without typed paths. */
type AnyClient = Pick<Client, 'sync' | 'currentUser'>

export interface ProviderOptions {
  /** `new Awareness(doc)` of y-protocols, to share cursors in the room at the document's path. Default: none. */
  readonly awareness?: AwarenessLike | undefined
  /** Fills a document that has no entries. Equal content from several devices appears once. Default: none. */
  readonly initial?: ((doc: Y.Doc) => void) | undefined
  /** The time from an edit to its save, from 0 to 60,000 ms. Unsent writes lengthen it. Default 500. */
  readonly saveMs?: number | undefined
  /** Internal: the simulator's timers and randomness. */
  readonly platform?: Platform
}

/**
 * Stores and syncs a Yjs document as the entries below a path.
 * @example
 * const provider = new SkerryProvider(client, 'texts/7', doc)
 * await provider.whenLoaded
 * doc.getText('body').insert(0, 'Hello')
 * await provider.destroy()
 */
export class SkerryProvider extends ProviderEmitter {
  readonly doc: Y.Doc
  readonly #sharedAwareness: SharedAwareness | undefined
  readonly #host: ProviderHost
  readonly #userState: () => UserHandle['state']
  readonly #watch: Watch<readonly Entry[], ClientError>
  readonly #stored: StoredChunks
  readonly #writer: Writer
  readonly #overruled: OverruledEdits
  readonly #compactor: Compactor
  readonly #initial: Uint8Array | undefined
  readonly #saveMs: number
  readonly #timers: Record<'save' | 'resend' | 'seal', Timer>
  readonly #unsubscribe: () => void
  readonly #stopSavingOnUnload: () => void
  readonly #loading = deferred<this>()
  readonly #syncing = deferred<this>()
  #isLoaded = false
  #isSynced = false
  #isOnline: boolean | undefined
  #resends = 0
  #failure: ClientError | undefined
  #closedBy: ClientError | undefined
  #destroying: Promise<void> | undefined

  /** @throws SKERRY_CLIENT_OPTION_INVALID, SKERRY_CLIENT_CLOSED; SKERRY_USER_CHANGED if `doc` is another user's */
  constructor(client: AnyClient, path: string, doc: Y.Doc, options: ProviderOptions = {}) {
    super()
    const { awareness, initial, saveMs = 500, platform = system, ...unknown } = options
    assertPath(path)
    if (typeof options !== 'object') refuse('options', 'use an object, such as { initial }')
    for (const name of Object.keys(unknown)) refuse(name, 'it is unknown')
    if (!(doc instanceof Y.Doc))
      refuse('doc', 'it is not a Y.Doc, or the app has two copies of Yjs')
    if (awareness && awareness.doc !== doc)
      refuse('awareness', 'use new Awareness(doc) of this doc')
    if (initial && typeof initial !== 'function') refuse('initial', 'it must be a function')
    if (!Number.isFinite(saveMs) || saveMs < 0 || saveMs > MAX_SAVE_MS)
      refuse('saveMs', `it must be from 0 to ${MAX_SAVE_MS}`)
    this.doc = doc
    this.#saveMs = saveMs
    this.#initial = initial && initialUpdate(initial, doc)
    this.#userState = claim(doc, client.currentUser())
    if (this.#userState() === 'ended') throw clientError('USER_CHANGED')
    // Its content would be merged into this document for good, and shown to other readers.
    if ((paths.get(doc) ?? path) !== path)
      refuse('doc', `it holds '${paths.get(doc)}'; make a new Y.Doc for each path`)
    paths.set(doc, path)

    const host: ProviderHost = (this.#host = {
      ...{ client: client as Client, platform, path, doc },
      isCurrent: () => !this.#closedBy && this.#userState() === 'current',
      newPath: () => `${path}/${platform.randomHex(24)}`,
      report: (error) => this.emit('error', error) || this.#warn(error.message),
    })
    this.#timers = {
      save: new Timer(platform),
      resend: new Timer(platform),
      seal: new Timer(platform),
    }
    this.#stored = new StoredChunks(host)
    this.#writer = new Writer(host, this.#stored, () => this.emit('saved'))
    this.#overruled = new OverruledEdits(host, this.#writer)
    this.#compactor = new Compactor(host, this.#stored)
    this.#addExistingContent()
    if (awareness) {
      // Editors look for it here. The type leaves it out, since subclasses declare their own.
      Object.assign(this, { awareness })
      this.#sharedAwareness = new SharedAwareness(host, awareness)
    }

    this.#watch = host.client.watch(`${path}/*`)
    // A reset may be that of an earlier user, so the user's state decides. After `hide`, another outbox may be in use.
    this.#watch.subscribe({ reset: this.#update, hide: () => this.#writer.abandonEntry() })
    this.#watch.listen(this.#update)
    this.#unsubscribe = client.sync.subscribe(this.#update)
    doc.on('updateV2', this.#edited)
    doc.on('destroy', this.#docDestroyed)
    this.#stopSavingOnUnload = saveOnUnload(host, {
      unsavedEntry: () => (host.isCurrent() ? this.#writer.unsavedEntry() : undefined),
      // The writer reports each failure.
      save: () =>
        this.#save(true).then(
          () => true,
          () => !this.unsaved,
        ),
    })
    platform.globals.document?.addEventListener('visibilitychange', this.#seal)
    // Let the caller add its listeners first.
    void Promise.resolve().then(this.#update)
  }

  /** Keeps Vue from wrapping this object in a Proxy, through which private members can't be read. */
  get [Symbol.toStringTag](): string {
    return 'SkerryProvider'
  }

  /** Resolves once the Y.Doc has the device's copy, or else the node's. Rejects if the provider closes first. */
  get whenLoaded(): Promise<this> {
    return this.#loading.promise
  }

  /** Resolves when `synced` is first true. Rejects if the provider closes first. */
  get whenSynced(): Promise<this> {
    return this.#syncing.promise
  }

  /** True while the Y.Doc has all that the node has. */
  get synced(): boolean {
    return this.#isSynced
  }

  /** True while an edit exists only in memory. */
  get unsaved(): boolean {
    return this.#writer.unsaved
  }

  /** False if an update is known to be missing or damaged, or if the device may lack some entries. */
  get complete(): boolean {
    return this.#isLoaded && this.#watch.complete && !this.#stored.isDamaged && !hasGap(this.doc)
  }

  /**
   * Resolves once all edits so far are in the device's storage, or without `offline` on the node. Waits while the user
   * is undecided.
   * @throws ClientError if a write fails, or the provider is closed
   */
  flush(): Promise<void> {
    return this.#save(false)
  }

  /**
   * Merges the sealed entries into one, as editors also do automatically. Resolves to false if there is nothing to
   * merge, no connection, or no permission to delete.
   * @throws as {@link SkerryProvider.flush} does
   */
  async compact(): Promise<boolean> {
    await this.#save(true)
    await this.#compactor.running
    return this.#mayCompact && this.#compactor.run()
  }

  /**
   * Saves and stops. Await it before you close the client or change the user.
   * @throws ClientError if edits are unsaved. They stay in the Y.Doc, which their user can give to a new provider.
   */
  destroy(): Promise<void> {
    if (!this.#destroying) {
      // Leave before the save, since the next provider may get the same awareness meanwhile.
      this.#sharedAwareness?.close()
      this.doc.off('updateV2', this.#edited)
      if (!this.#closedBy && !this.#writer.hasEdited)
        unedited.set(this.doc, { provider: this, snapshot: Y.snapshot(this.doc) })
      this.#destroying = this.#saveAndClose()
      // Editors call this without waiting, and the failure is an event too.
      this.#destroying.catch(() => undefined)
    }
    return this.#destroying
  }

  async #saveAndClose(): Promise<void> {
    try {
      if (!this.#closedBy || this.unsaved) await this.#save(true)
      await this.#compactor.running
    } finally {
      this.#stop(documentError('DOCUMENT_CLOSED', this.#host.path))
    }
  }

  /** The content that the Y.Doc has already counts as an edit, unless all of it was read from this document. */
  #addExistingContent(): void {
    const [snapshot, last] = [Y.snapshot(this.doc), unedited.get(this.doc)]
    if (snapshot.sv.size === 0) return
    if (last && this.#hasSameEntries(last.provider) && Y.equalSnapshots(last.snapshot, snapshot))
      this.#stored.mayLack = true
    else this.#writer.add(Y.encodeStateAsUpdateV2(this.doc))
  }

  #hasSameEntries(other: unknown): boolean {
    if (!(other instanceof SkerryProvider)) return false
    return other.#host.client === this.#host.client && other.#host.path === this.#host.path
  }

  get #mayCompact(): boolean {
    return this.#host.isCurrent() && this.#isSynced && this.#writer.hasRoom
  }

  readonly #docDestroyed = (): void => void this.destroy()

  readonly #seal = (): void => this.#autosave(true)

  readonly #edited = (update: Uint8Array, origin: unknown): void => {
    if (origin === this) return
    // A provider goes on reading while it is being destroyed, and may apply its initial content.
    if (this.#hasSameEntries(origin)) {
      this.#stored.mayLack = true
      return
    }
    this.#resends = 0
    this.#writer.add(update)
    this.#timers.save.set(this.#saveMs + this.#writer.delayMs, () => this.#autosave(false))
  }

  get #mayAutosave(): boolean {
    const { state } = this.#host.client.sync
    const lacksOutbox = state.ready && !hasOutbox(state)
    return this.#host.isCurrent() && (state.online || !lacksOutbox)
  }

  #autosave(seal: boolean): void {
    // The writer reports each failure, and `#scheduleResend` takes up what is left.
    if (this.#mayAutosave) this.#save(seal).catch(() => undefined)
    else if (seal && !this.#closedBy) this.#timers.seal.set(SEAL_IDLE_MS, this.#seal)
  }

  async #save(seal: boolean): Promise<void> {
    const { client, isCurrent, report } = this.#host
    while (!isCurrent()) {
      this.#closeIfUserLeft()
      if (this.#closedBy) throw this.#closedBy
      if (!this.#writer.hasBuffered) return this.#writer.finished()
      await nextChange(client.sync)
    }
    for (const timer of Object.values(this.#timers)) timer.cancel()
    if (!seal) this.#timers.seal.set(SEAL_IDLE_MS, this.#seal)
    await this.#writer.save(seal).finally(this.#update)
    // Compacting at each change of the entries would make all editors do it at once.
    if (this.#writer.hasEdited && this.#mayCompact && this.#compactor.isDue)
      this.#compactor.run().catch(report)
  }

  /** Schedules the save of edits that had to wait or have failed, and of updates that the node has lost. */
  #scheduleResend(): void {
    const [stored, writer, { save, resend }] = [this.#stored, this.#writer, this.#timers]
    const mayBeLost = stored.mayLack && writer.hasEdited && this.#isSynced && !stored.hasVanished
    if (save.isSet || !this.#mayAutosave || !(writer.hasBuffered || mayBeLost)) return
    resend.set(backoffSpanMs(this.#resends, RESEND_MS.least, RESEND_MS.most), () => {
      this.#resends++
      this.#autosave(false)
    })
  }

  /** Follows each change of the user, the watch and the sync state. */
  readonly #update = (): void => {
    const { client, isCurrent } = this.#host
    this.#closeIfUserLeft()
    if (isCurrent()) this.#checkAccess()
    if (isCurrent()) this.#read()
    if (this.#closedBy) return
    this.#writer.checkConnection()
    const { online } = client.sync.state
    if (online !== this.#isOnline) {
      this.#isOnline = online
      this.emit('status', { status: online ? 'connected' : 'disconnected' })
    }
    this.#setSynced(isCurrent() && this.#watch.live && this.#watch.complete)
    this.#scheduleResend()
  }

  #closeIfUserLeft(): void {
    const state = this.#userState()
    if (state === 'ended') this.#close(clientError('USER_CHANGED'))
    if (state === 'closed') this.#close(clientError('CLIENT_CLOSED'))
  }

  #checkAccess(): void {
    const { client, path, report } = this.#host
    const { value, failure } = this.#watch
    if (value?.some(({ index, refused }) => index === DELETION_MARKER && !refused))
      return this.#close(documentError('DOCUMENT_DELETED', path))
    // A watch does not fail for a storage that can't be opened, but waits.
    const { storage, lastError } = client.sync.state
    const error = failure ?? (!storage && STORAGE_ERROR.test(lastError?.code ?? '') && lastError)
    if (!error || error === this.#failure) return
    this.#failure = error
    if (!failure || (this.#isLoaded && error.status !== 403)) report(error)
    else if (error.status !== 401) this.#close(error)
    // A node may refuse an expired token before the device's copy is read.
    else client.list(`${path}/*`).catch(() => this.#watch.value ?? this.#close(error))
  }

  #read(): void {
    const { value, complete, unavailable } = this.#watch
    const { online, lastError, storage, refused } = this.#host.client.sync.state
    this.#compactor.dismissFailed()
    // Yjs rethrows the exceptions of the app's observers, which must not stop the provider.
    if (value)
      notify([() => this.#stored.take(value, refused, this), () => this.#overruled.take(this)])
    if (value && !this.unsaved) this.#overruled.dismiss()
    const hasAllOfDevice = storage && (unavailable || (value && !online && lastError))
    if (this.#isLoaded || !(complete || hasAllOfDevice)) return
    this.#isLoaded = true
    this.#loading.resolve(this)
    // Updates behind a gap can't be compared.
    if (!hasGap(this.doc)) this.#writer.dropStoredEdits()
    if (this.#initial && this.#stored.isEmpty) {
      // The initial content is stored with the first edit, so that a reader writes nothing.
      this.#stored.mayLack = true
      Y.applyUpdateV2(this.doc, this.#initial, this)
    }
  }

  #setSynced(isSynced: boolean): void {
    if (isSynced === this.#isSynced) return
    this.#isSynced = isSynced
    if (isSynced) this.#syncing.resolve(this)
    this.emit('synced', isSynced)
    this.emit('sync', isSynced)
  }

  #close(reason: ClientError): void {
    if (this.#closedBy) return
    this.#stop(reason)
    if (!this.emit('closed', reason) && this.#writer.hasBuffered)
      this.#warn(`edits were not saved: ${reason.message}`)
  }

  #stop(reason: ClientError): void {
    if (this.#closedBy) return
    this.#closedBy = reason
    for (const timer of Object.values(this.#timers)) timer.cancel()
    this.#watch.close()
    this.#sharedAwareness?.close()
    this.#unsubscribe()
    this.#stopSavingOnUnload()
    this.doc.off('updateV2', this.#edited)
    this.doc.off('destroy', this.#docDestroyed)
    this.#host.platform.globals.document?.removeEventListener('visibilitychange', this.#seal)
    this.#loading.reject(reason)
    this.#syncing.reject(reason)
    this.#setSynced(false)
  }

  #warn(message: string): void {
    this.#host.platform.globals.console?.warn(`Skerry: '${this.#host.path}': ${message}`)
  }
}

/**
 * Deletes a document for good. A marker stays, which closes all its providers, so the path can't be used again.
 * @throws ClientError, such as SKERRY_CLIENT_OPTION_INVALID if the path holds other entries
 */
export async function deleteDocument(client: AnyClient, path: string): Promise<void> {
  assertPath(path)
  const user = client.currentUser()
  const entries = await (client as Client)
    .list(`${path}/*`)
    .catch((error: ClientError) => (error.code === 'SKERRY_OFFLINE' ? [] : Promise.reject(error)))
  if (user.state === 'ended') throw clientError('USER_CHANGED')
  const other = entries.find(({ index, data }) => index !== DELETION_MARKER && !isYjsChunk(data))
  if (other) refuse('path', `it holds '${other.path}', which is not part of a document`)
  await (client as Client).batch([
    { op: 'delete', path: `${path}/*` },
    { op: 'set', path: `${path}/${DELETION_MARKER}`, data: { v: 1 } },
  ])
}

function assertPath(path: unknown): void {
  const fault = typeof path === 'string' ? pathFault(path) : 'it must be a string'
  if (fault) refuse('path', fault)
}

function refuse(name: string, why: string): never {
  throw clientError('CLIENT_OPTION_INVALID', name, why)
}

function deferred<T>() {
  let resolve!: (value: T) => void
  let reject!: (error: Error) => void
  const promise = new Promise<T>((...settlers) => ([resolve, reject] = settlers))
  // The rejection must not count as unhandled if nobody waits for it.
  promise.catch(() => undefined)
  return { promise, resolve, reject }
}
