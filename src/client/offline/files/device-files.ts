import { backoffSpanMs } from '../../../core/backoff.ts'
import { type FileReference, filesIn, referencesIn } from '../../../core/file.ts'
import type { Hello } from '../../connection.ts'
import { type ClientError, clientError } from '../../error.ts'
import { type Content, contentOf } from '../../files/content.ts'
import { FileTransport } from '../../files/transport.ts'
import type { LocalFiles } from '../../files/transfers.ts'
import type { FileProgress } from '../../status.ts'
import type { PendingWrite } from '../../writes.ts'
import { isFull, storageError } from '../error.ts'
import { awaitsWrite, type FileStore, isCopied, isDraft } from './file-store.ts'
import { pathsByFile, withCopy, withPaths } from '../outbox/references.ts'
import type { Quota } from '../storage/quota.ts'
import { KeptLists } from '../replica/kept-lists.ts'
import { areCovered, type EntryTable } from '../replica/table.ts'
import type { OfflineHost } from '../host.ts'
import type { FileRow } from '../storage/schema.ts'

/** How long the device keeps its own files after a node has them, and how much of them. */
const OWN_MS = 7 * 24 * 3_600_000
const OWN_BYTES = 64 * 1024 * 1024

/** The pause after a transfer has failed. It doubles each time. */
const RETRY_MS = { least: 1000, most: 600_000 }

/** The most paths in one request. */
const MAX_PATHS = 4

interface FilesHost extends OfflineHost {
  readonly changed: () => void
  /** Makes the other tabs look again which files are unsent. */
  readonly tellTabs: () => void
  readonly quota: Quota
}

function isToSend(row: FileRow): boolean {
  return row.isUnsent || isCopied(row)
}

/** Sends a device's files, fetches those of its kept entries, and removes the rest. */
export class DeviceFiles implements LocalFiles {
  readonly store: FileStore
  readonly #table: EntryTable
  readonly #host: FilesHost
  readonly #lists: KeptLists
  /** The references of the kept entries, by path. */
  readonly #kept = new Map<string, FileReference[]>()
  /** The paths of pending and refused writes, by the hash that they refer to. */
  #written = new Map<string, Set<string>>()
  /** The files that this connection has sent ahead of their writes. */
  readonly #sentAhead = new Set<string>()
  /** The files whose transfers wait for the next try. */
  readonly #failures = new Map<string, ClientError>()
  /** The files whose last try ended in an error that waiting won't mend. */
  readonly #refused = new Set<string>()
  readonly #received = new Map<string, number>()
  /** The true sizes of the files that were fetched, but found no room. */
  readonly #sizes = new Map<string, number>()
  /** The references that could not be stored, as on a full device. Their writes may be delivered by the next try. */
  readonly #unnoted: [hashes: readonly string[], path: string][] = []
  readonly #closing = new AbortController()
  #unsent: FileRow[] = []
  #missing = new Map<string, [path: string, file: FileReference]>()
  /** Defined while the node knows the client as the user of this storage. */
  #transport: FileTransport | undefined
  #writable: readonly string[] = []
  #noted: Promise<unknown> | undefined
  /** Resolves once the fetched file that is being stored is there, or is gone again. */
  #caching: Promise<unknown> = Promise.resolve()
  #storedBytes = 0
  /** The bytes of files up to which more are fetched. A full storage lowers it, or each sale would evict them anew. */
  #roomBytes = Infinity
  #cancelRetry: (() => void) | undefined
  #retries = 0
  #isUsed = false
  #isLoaded = false
  #isRunning = false
  #isDue = false

  /** Call it before the table is loaded. */
  constructor(store: FileStore, table: EntryTable, host: FilesHost) {
    this.store = store
    this.#table = table
    this.#host = host
    this.#lists = new KeptLists(host.keptTargets, table)
    const version = (path: string): void => {
      const data = table.get(path)?.data
      const refers = filesIn(data).length > 0 && this.#lists.accept(table.get(path)!)
      if (refers) this.#kept.set(path, referencesIn(JSON.parse(data!)))
      if (refers || this.#kept.delete(path)) this.#wake()
    }
    if (host.keep.length > 0) table.listeners.push({ version, coverage: () => undefined })
  }

  get unsent(): number {
    return this.#unsent.length
  }

  /** Reads which files wait, and goes on with them. */
  async load(): Promise<void> {
    this.#isLoaded = true
    await this.#survey()
    if (this.#isUsed) this.#wake()
  }

  async put(file: FileReference, content: Content): Promise<void> {
    try {
      await this.store.put({ ...file }, content)
      this.#failures.delete(file.$file)
      await this.load()
    } catch (error) {
      throw storageError(error)
    }
  }

  async get({ $file, type }: FileReference): Promise<Content | undefined> {
    let row: FileRow | undefined
    try {
      row = await this.store.row($file)
      return row && contentOf([await this.store.read(row)], type)
    } catch (error) {
      // An eviction is under way, or was cut short by a crash.
      if (row && !row.isUnsent && (error as ClientError).code === 'SKERRY_FILE_DAMAGED') {
        await this.store.evict([row]).catch((failure: unknown) => this.#fail($file, failure))
        this.#wake()
        return undefined
      }
      // The node may have what this device has lost.
      if (this.#transport) return undefined
      throw storageError(error)
    }
  }

  /** Notes where the outbox refers to files. A write and its file may reach different nodes, or be weeks apart. */
  setWrites(writes: readonly PendingWrite[]): void {
    if (!this.#isUsed) return
    const before = this.#written
    this.#written = pathsByFile(writes)
    // A write has noted its paths, but a tab that did not know of it yet may have sent the file and cleared them.
    for (const [hash, paths] of this.#written)
      for (const path of paths) if (!before.get(hash)?.has(path)) this.#note([hash], path)
    if (before.size + this.#written.size > 0) this.#wake()
  }

  /** Notes the references of a write that went past the outbox. Resolves once they are stored, or wait for room. */
  async wrote(path: string, data: unknown): Promise<void> {
    const files = referencesIn(data)
    this.#note(
      files.map(({ $file }) => $file),
      path,
    )
    if (files.length === 0) return
    this.#wake()
    await this.#noted
  }

  #note(hashes: readonly string[], path: string): void {
    if (hashes.length === 0) return
    const known = filesIn(this.#table.get(path)?.data)
    const noted = this.store.update(hashes, (row) =>
      row.atMs === 0 && !known.includes(row.file.$file)
        ? withCopy(row, path)
        : withPaths(row, [path]),
    )
    this.#noted = Promise.allSettled([
      this.#noted,
      noted.catch((error: unknown) => {
        this.#unnoted.push([hashes, path])
        this.#fail('', error)
      }),
    ]).then(() => undefined)
  }

  /** Removes the unsent files that a node has refused for good, if all their paths are chosen. */
  async dismiss(pattern: string): Promise<void> {
    for (const row of this.#unsent) {
      const isRefused = this.#refused.has(row.file.$file)
      if (isRefused && areCovered(row.paths.length > 0 ? row.paths : ['**'], [pattern]))
        await this.store.remove(row)
    }
    if (this.#isUsed) await this.#survey()
  }

  retry(): void {
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    this.#failures.clear()
    for (const [hashes, path] of this.#unnoted.splice(0)) this.#note(hashes, path)
    if (this.#isUsed) this.#wake()
  }

  settled(): Promise<unknown> {
    return this.#caching
  }

  /** Leaves the room free that an eviction has just made. */
  async evicted(): Promise<void> {
    this.#take(await this.store.rows())
    this.#roomBytes = this.#storedBytes
    this.#publish()
  }

  restore(): void {
    this.#roomBytes = Infinity
    if (this.#isUsed) this.#wake()
  }

  opened({ rights }: Hello): void {
    this.#writable = rights?.write ?? ['**']
    if (this.#transport) return
    const transport: FileTransport = new FileTransport(this.#host.platform, () => {
      if (this.#transport !== transport) throw clientError('CONNECTION_LOST')
      return this.#host.route()
    })
    this.#transport = transport
    this.#sentAhead.clear()
    this.retry()
    // Another tab may have left files behind.
    this.#wake()
  }

  lost(): void {
    this.#transport = undefined
  }

  close(): void {
    this.lost()
    this.#closing.abort()
    this.#cancelRetry?.()
  }

  #wake(): void {
    this.#isDue = true
    if (this.#isLoaded && !this.#isRunning) void this.#run()
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing
    this.#isRunning = true
    try {
      while (this.#isDue && !signal.aborted) {
        this.#isDue = false
        await this.#survey()
        if (!this.#isUsed || !this.#transport) continue
        // Let one tab work at a time, so that no byte travels twice.
        const work = () => this.#work()
        const locks = this.#host.platform.globals.navigator?.locks
        await (locks?.request(`${this.#host.name} files`, { signal }, work) ?? work())
      }
    } catch (error) {
      this.#fail('', error)
    }
    this.#isRunning = false
  }

  async #work(): Promise<void> {
    for (const row of await this.#survey()) await this.store.remove(row)
    for (const { file } of this.#unsent)
      await this.#try(file, (transport) => this.#send(transport, file.$file))
    for (const [path, file] of this.#missing.values()) {
      if (!this.#fits(file)) continue
      const isTried = await this.#try(file, async (transport) => {
        const content = await transport.download(path, file, false)
        const fetched = { ...file, size: content.size }
        // Whoever wrote the reference chose its size, and a write may have needed the room meanwhile.
        this.#sizes.set(file.$file, content.size)
        if (!this.#fits(fetched)) return
        const caching = this.#cache(fetched, content)
        this.#caching = caching.catch(() => undefined)
        await caching
      })
      // A new file of this device goes first.
      if (isTried && this.#isDue) return
    }
    if (this.#failures.size === 0) this.#retries = 0
  }

  #fits({ $file, size }: FileReference): boolean {
    const bytes = this.#sizes.get($file) ?? size
    return this.#storedBytes + bytes <= Math.min(this.#roomBytes, this.store.maxBytes)
  }

  async #cache(file: FileReference, content: Content): Promise<void> {
    try {
      await this.store.cache(file, content)
      this.#storedBytes += file.size
      this.#missing.delete(file.$file)
      this.#sizes.delete(file.$file)
    } catch (error) {
      if (!isFull(error)) throw error
      // Smaller files may still fit.
      this.#roomBytes = this.#storedBytes + file.size / 2 - 1
    }
  }

  async #try(
    { $file }: FileReference,
    transfer: (transport: FileTransport) => Promise<void>,
  ): Promise<boolean> {
    const transport = this.#transport
    if (transport === undefined || this.#failures.has($file)) return false
    try {
      await transfer(transport)
      this.#refused.delete($file)
      this.#publish()
    } catch (error) {
      if (this.#transport === transport) this.#fail($file, error)
    }
    return true
  }

  /** Sends a file at once, but counts it as delivered only after its writes. */
  async #send(transport: FileTransport, hash: string): Promise<void> {
    const row = await this.store.row(hash)
    const isAhead = this.#written.has(hash)
    if (!row || !isToSend(row) || (isAhead && this.#sentAhead.has(hash))) return
    const tried = isAhead ? [] : row.paths.slice(0, MAX_PATHS)
    const progressed = (received: number): void => {
      this.#received.set(hash, received)
      this.#refused.delete(hash)
      this.#publish()
    }
    // A dismissed write may have left a path that the token can't write.
    const paths = tried.filter((path) => areCovered([path], this.#writable))
    await transport.upload({
      file: row.file,
      // Without paths, the node attaches the file only where this user has added the reference.
      paths: isCopied(row) ? [] : paths,
      progressed,
      read: (start, end) => this.store.read(row, start, end),
    })
    this.#sentAhead[isAhead ? 'add' : 'delete'](hash)
    if (isAhead) return progressed(row.file.size)
    await this.store.update([hash], (now) => {
      const left = now.paths.filter(
        (path) => !tried.includes(path) || this.#written.get(hash)?.has(path),
      )
      if (isCopied(row) && !now.isUnsent) return { paths: left }
      return { paths: left, isUnsent: left.length > 0, atMs: this.#host.platform.nowMs() }
    })
    this.#received.delete(hash)
    await this.#survey()
    this.#isDue = true
  }

  /** Compares the stored files with those that are needed, and returns the needless ones. */
  async #survey(): Promise<FileRow[]> {
    await this.#noted
    const unkept = this.#take(await this.store.rows())
    this.#publish()
    const { selectors, readable } = this.#lists
    const knowsAll = selectors.length > 0 && readable.every((list) => this.#table.hasAll(list))
    const nowMs = this.#host.platform.nowMs()
    let ownBytes = 0
    return unkept
      .sort((a, b) => b.atMs - a.atMs)
      .filter((row) => {
        const isOld = nowMs - row.atMs > OWN_MS
        if (isDraft(row)) return isOld
        if (isToSend(row) || awaitsWrite(row, nowMs)) return false
        // Only a client that knows all kept entries can tell that a fetched file is needless.
        if (row.atMs === 0) return knowsAll
        return isOld || (ownBytes += row.file.size) > OWN_BYTES
      })
  }

  /** Notes which files are unsent or missing, and returns the rows that no kept entry refers to. */
  #take(rows: readonly FileRow[]): FileRow[] {
    this.#isUsed ||= rows.length + this.#kept.size > 0
    this.#storedBytes = rows.reduce((sum, { file }) => sum + file.size, 0)
    this.#unsent = rows.filter(isToSend).sort((a, b) => a.atMs - b.atMs)
    this.#missing = new Map(
      [...this.#kept].flatMap(([path, files]) => files.map((file) => [file.$file, [path, file]])),
    )
    return rows.filter((row) => isDraft(row) || !this.#missing.delete(row.file.$file))
  }

  #fail(hash: string, error: unknown): void {
    if (this.#closing.signal.aborted) return
    const failure = storageError(error)
    this.#failures.set(hash, failure)
    this.#refused[[403, 413, 422].includes(failure.status) ? 'add' : 'delete'](hash)
    this.#publish()
    const pauseMs = backoffSpanMs(this.#retries, RETRY_MS.least, RETRY_MS.most)
    this.#cancelRetry ??= this.#host.platform.after(pauseMs, () => {
      this.#retries++
      this.retry()
    })
  }

  #publish(): void {
    if (this.#closing.signal.aborted) return
    const { status, changed, tellTabs, quota } = this.#host
    const lacksRoom = [...this.#missing.values()].some(([, file]) => !this.#fits(file))
    quota.report('files', lacksRoom)
    const waiting = ['', ...this.#unsent.map(({ file }) => file.$file), ...this.#missing.keys()]
    const files: FileProgress = {
      unsent: this.#unsent.length,
      unsentBytes: this.#unsent.reduce(
        (sum, { file }) => sum + file.size - (this.#received.get(file.$file) ?? 0),
        0,
      ),
      missing: this.#missing.size,
      error:
        this.#failures.get(waiting.find((hash) => this.#failures.has(hash)) ?? '') ??
        (lacksRoom
          ? clientError('STORAGE_FAILED', 'it has no room for all kept files', true)
          : undefined),
    }
    if (JSON.stringify(files) === JSON.stringify(status.state.files)) return
    if (files.unsent !== status.state.files.unsent) tellTabs()
    status.change({ files })
    changed()
  }
}
