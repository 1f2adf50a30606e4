import * as Y from 'yjs'
import type { ClientError } from '../error.ts'
import type { UnloadEntry } from '../unload.ts'
import { documentError } from './error.ts'
import { type Chunk, decode, encode, encodeCopy } from './format.ts'
import { hasOutbox, type ProviderHost } from './host.ts'
import type { StoredChunks } from './stored.ts'
import { missingFrom } from './updates.ts'

/** Each save sends its whole entry, and each entry ends as a tombstone. This size keeps both costs low. */
const SEAL_BYTES = 1024

/** Yjs merges many updates at once in quadratic time, so the buffer is merged at this length. */
const MAX_BUFFERED = 100

/** The outbox keeps every version of an entry, and the whole app shares its 10,000 places. */
const OUTBOX = { delayPerWriteMs: 2, slowFrom: 4000, slowDelayMs: 60_000, limit: 7000 }

interface OwnEntry {
  readonly path: string
  /** The latest version. */
  chunk: Chunk
  isInterrupted?: true
  /** The last version that was written to a new path too. */
  duplicate?: { readonly n: number; readonly written: Promise<unknown> }
}

/**
 * Turns edits into writes. It overwrites one entry of its own until that is sealed, and then begins the next.
 *
 * The versions of an entry are ordered only within one connection. After that, an earlier one wins if a node with a
 * fast clock has dated it. So the content then goes to a new path too.
 */
export class Writer {
  /** False for a reader, who must write nothing. */
  hasEdited = false
  readonly #host: ProviderHost
  readonly #stored: StoredChunks
  readonly #saved: () => void
  /** The edits that no write carries. */
  #buffer: Uint8Array[] = []
  /** The writes under way, each with the edits that it is the first to carry. */
  readonly #writes = new Map<Promise<void>, readonly Uint8Array[]>()
  /** The edits that {@link Writer.unsavedEntry} has returned. */
  readonly #returned = new WeakSet<Uint8Array>()
  #open: OwnEntry | undefined
  #node: string | undefined
  #hasCopied = false

  constructor(host: ProviderHost, stored: StoredChunks, saved: () => void) {
    this.#host = host
    this.#stored = stored
    this.#saved = saved
  }

  get unsaved(): boolean {
    return this.#buffer.length > 0 || [...this.#writes.values()].some(({ length }) => length > 0)
  }

  get hasBuffered(): boolean {
    return this.#buffer.length > 0
  }

  get hasRoom(): boolean {
    return this.#unsent < OUTBOX.limit
  }

  /** The time by which to put off a save, so that the outbox fills ever more slowly. */
  get delayMs(): number {
    return this.#unsent < OUTBOX.slowFrom
      ? this.#unsent * OUTBOX.delayPerWriteMs
      : OUTBOX.slowDelayMs
  }

  get #unsent(): number {
    const { pending, refused } = this.#host.client.sync.state
    return pending + refused.length + this.#writes.size
  }

  add(update: Uint8Array): void {
    this.hasEdited = true
    if (this.#buffer.push(update) >= MAX_BUFFERED) this.#buffer = [Y.mergeUpdatesV2(this.#buffer)]
  }

  /** Drops the buffered edits if the entries have them, as when a Y.Doc is attached a second time. */
  dropStoredEdits(): void {
    if (!this.hasBuffered) return
    this.#buffer = []
    this.#addMissing()
    if (!this.unsaved) this.#saved()
  }

  /** Leaves the open entry unsealed for good, since a further version might not be ordered after the last. */
  abandonEntry(): void {
    this.#open = undefined
  }

  /** Call it at each change of the sync state. */
  checkConnection(): void {
    const { node } = this.#host.client
    if (node === this.#node) return
    if (this.#node !== undefined && this.#open) this.#open.isInterrupted = true
    if (node !== undefined) this.#hasCopied = false
    this.#node = node
  }

  /** Starts all writes before it returns, so they belong to the present user. Resolves once all edits are stored. */
  async save(seal: boolean): Promise<void> {
    const { client, report } = this.#host
    const { online } = client.sync.state
    const mayQueue = hasOutbox(client.sync.state)
    this.checkConnection()
    // Without an outbox, sealing the entry would wait for a connection.
    if (!mayQueue && !online && this.#open?.isInterrupted) this.abandonEntry()
    // Only a new edit brings back a document whose entries are all gone.
    if (this.#stored.hasVanished && !this.hasBuffered) this.abandonEntry()
    else if (this.#stored.mayLack && this.hasEdited) this.#addMissing()

    if (this.hasBuffered) {
      if (!this.hasRoom) {
        const error = documentError('DOCUMENT_UNSAVED', OUTBOX.limit)
        report(error)
        throw error
      }
      // Waiting writes may go to different nodes, so none of them may depend on replacing another.
      this.#writeEntry(seal || (this.#node === undefined && client.canFailOver))
      if (!online && mayQueue && this.hasRoom) this.#copyDocument()
    } else if (seal && this.#open && this.hasRoom) this.#writeEntry(true)
    await this.finished()
  }

  /** Makes a sealed entry of the edits that may exist only in memory; undefined if the last one had them all. */
  unsavedEntry(): UnloadEntry | undefined {
    // The first edit is unreadable without the initial content.
    if (this.hasBuffered && this.#stored.mayLack) this.#addMissing()
    const edits = this.#buffer.concat(...this.#writes.values())
    if (edits.every((edit) => this.#returned.has(edit))) return undefined
    for (const edit of edits) this.#returned.add(edit)
    const data = encode({ update: Y.mergeUpdatesV2(edits), n: 1, sealed: true })
    return { path: this.#host.newPath(), data }
  }

  async finished(): Promise<void> {
    await Promise.all(this.#writes.keys())
  }

  #addMissing(): void {
    this.#stored.mayLack = false
    const stored = this.#stored.all.map(({ update }) => update)
    const missing = missingFrom(
      stored.concat(...this.#writes.values(), this.#buffer),
      this.#host.doc,
    )
    if (missing) this.add(missing)
  }

  #writeEntry(seal: boolean): void {
    const [open, edits] = [this.#open, this.#buffer.splice(0)]
    const continued = open?.isInterrupted ? undefined : open
    const path = continued?.path ?? this.#host.newPath()
    const update = Y.mergeUpdatesV2(open ? [open.chunk.update, ...edits] : edits)
    const n = (continued?.chunk.n ?? 0) + 1
    const chunk = { update, n, sealed: seal || update.length >= SEAL_BYTES }
    const entry = Object.assign(continued ?? { path }, { chunk })
    this.#open = chunk.sealed ? undefined : entry
    const mayLose = n > 1 && this.#node !== undefined
    this.#write(path, encode(chunk), edits, () => mayLose && this.#duplicate(entry, n))
    // Sealing lets a compaction remove the former entry.
    if (open?.isInterrupted && this.hasRoom)
      this.#write(open.path, encode({ ...open.chunk, n: open.chunk.n + 1, sealed: true }), [])
  }

  /** An unanswered overwrite may reach another node after a crash, so it counts as saved only at a new path. */
  async #duplicate(entry: OwnEntry, version: number): Promise<void> {
    const { client, isCurrent, newPath } = this.#host
    if ((entry.duplicate?.n ?? 0) < version && isCurrent() && this.hasRoom) {
      const written = client.set(newPath(), encode({ ...entry.chunk, sealed: true }))
      entry.duplicate = { n: entry.chunk.n, written }
    }
    await entry.duplicate?.written
  }

  /** Offline edits are unreadable without the text under them, which the node may lose meanwhile by a restore. */
  #copyDocument(): void {
    if (this.#hasCopied) return
    const chunks = this.#stored.all
    const unsent = chunks.filter(({ isConfirmed }) => !isConfirmed)
    if (unsent.length === chunks.length || unsent.some(({ copy }) => copy)) return
    this.#hasCopied = true
    this.#write(this.#host.newPath(), encodeCopy(Y.encodeStateAsUpdateV2(this.#host.doc)), [])
  }

  /** Does not wait for earlier writes, since each takes 5 s to resolve on a dead connection. */
  #write(
    path: string,
    data: object,
    edits: readonly Uint8Array[],
    onPending?: () => unknown,
  ): void {
    const { client, report } = this.#host
    const settle = (error?: ClientError): void => {
      this.#writes.delete(done)
      // The outbox keeps and retries a refused write, and `StoredChunks` reports it.
      if (error && !this.#isRefused(path, data)) {
        this.#buffer.push(...edits)
        report(error)
      }
      if (edits.length === 0) return
      if (!this.unsaved) this.#saved()
      if (error) throw error
    }
    const done: Promise<void> = client
      .set(path, data)
      .then(({ outcome }) => outcome === 'pending' && onPending?.())
      .then(() => settle(), settle)
    this.#writes.set(done, edits)
  }

  #isRefused(path: string, data: object): boolean {
    return this.#host.client.sync.state.refused.some(
      ({ write }) => write.path === path && decode(write.data)?.n === decode(data)!.n,
    )
  }
}
