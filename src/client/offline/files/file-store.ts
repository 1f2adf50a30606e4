import { type FileReference, filesIn } from '../../../core/file.ts'
import { clientError } from '../../error.ts'
import { transferError } from '../../transfer-error.ts'
import { fromBase64, toBase64 } from '../../files/base64.ts'
import { bytesOf, type Content, contentOf, hasBlobs } from '../../files/content.ts'
import type { Platform } from '../../platform.ts'
import type { ChunkRow, ClaimRow, FileRow, SetAsideRow, Tables } from '../storage/schema.ts'
import { pendingIn, WRITE_TABLES } from '../outbox/outbox-store.ts'
import { type IsKnown, noteReferences, queuedClaims } from '../outbox/references.ts'
import { isFull } from '../error.ts'
import { hasIndexedDb } from '../storage/browser.ts'
import type { Storage } from '../storage/storage.ts'
import { FileRecords } from './file-records.ts'

const RECORD = ['record'] as const

const CHUNK_BYTES = 256 * 1024

const EVICTED = 'the storage became full while the file was written'

/** The limit on files in a storage that is read into memory at once. With more it might no longer open. */
const MAX_LOADED_BYTES = 128 * 1024 * 1024

/** The age from which a file that is being written counts as left behind by a crash. */
const ABANDONED_MS = 3_600_000

/** How long the device keeps an uploaded file until a write refers to it. That write may go to another node. */
const AWAITS_WRITE_MS = 3_600_000

/**
 * The storages with the bytes of all users. The fetched ones have their own, since a full disk can only empty a log.
 */
export interface ByteStorages {
  readonly own: Storage
  readonly cache: Storage
}

export function isDraft({ key }: FileRow): boolean {
  return key.startsWith('draft ')
}

/**
 * True for a fetched file whose reference this device has copied to `paths`. The writer may lose the permission to read
 * the original before the write arrives, so the device proves that it has the bytes. A full device evicts such files
 * last.
 */
export function isCopied(row: FileRow): boolean {
  return !row.isUnsent && !isDraft(row) && row.paths.length > 0
}

/** True if the write that refers to a file is still to come, and the device may then have to send it again. */
export function awaitsWrite({ isUnreferenced, atMs }: FileRow, nowMs: number): boolean {
  return isUnreferenced === true && nowMs - atMs < AWAITS_WRITE_MS
}

/** True if the file may be evicted, since a node has it or nobody needs it. */
function isSpare(row: FileRow, nowMs: number): boolean {
  return mayBeGrowing(row, nowMs) ? row.isCached === true : !row.isUnsent
}

function mayBeGrowing(row: FileRow, nowMs: number): boolean {
  return isDraft(row) && nowMs - row.atMs <= ABANDONED_MS
}

/**
 * One user's files. The rows lie beside the outbox. The bytes of all users lie in storages of their own, so that they
 * delay no write and no start.
 */
export class FileStore {
  /** The set-aside entries that are only in memory. */
  unsavedCopies: ReadonlyMap<string, SetAsideRow> = new Map()
  readonly records: FileRecords
  readonly #platform: Platform
  readonly #storage: Storage
  readonly #bytes: ByteStorages
  readonly #adding = new Set<FileRow>()

  constructor(platform: Platform, storage: Storage, bytes: ByteStorages) {
    this.#platform = platform
    this.#storage = storage
    this.#bytes = bytes
    this.records = new FileRecords(storage)
  }

  rows(): Promise<FileRow[]> {
    return this.#storage.read(RECORD, ({ files }) => files.all())
  }

  row(hash: string): Promise<FileRow | undefined> {
    return this.#storage.read(RECORD, ({ files }) => files.get(`file ${hash}`))
  }

  /** Changes the rows of these files, as far as they have one. */
  update(hashes: readonly string[], change: (row: FileRow) => Partial<FileRow>): Promise<void> {
    return this.#storage.change(RECORD, async ({ files }) => {
      const rows = await Promise.all(hashes.map((hash) => files.get(`file ${hash}`)))
      for (const row of rows) {
        const changes = row && change(row)
        // Don't rewrite an unchanged row, since the storage may be full.
        if (row && changes !== row) files.put({ ...row, ...changes })
      }
    })
  }

  /** See {@link noteReferences}. */
  note(written: readonly ClaimRow[], isKnown: IsKnown): Promise<void> {
    return this.#storage.change(RECORD, (tables) => noteReferences(tables, written, isKnown))
  }

  /** Lists both kinds from {@link FileStore.records}, and the files of set-aside entries, which the node may lack. */
  async rowsAndClaims(): Promise<[FileRow[], ClaimRow[], pinned: Set<FileRow>]> {
    const all = await this.records.read()
    const rows = all.filter((row): row is FileRow => 'file' in row)
    const copies = [
      ...all.filter((row): row is SetAsideRow => 'lost' in row),
      ...this.unsavedCopies.values(),
    ]
    const hashes = new Set(copies.flatMap(({ lost }) => filesIn(lost)))
    return [
      rows,
      all.filter((row): row is ClaimRow => 'reference' in row),
      new Set(rows.filter((row) => !isDraft(row) && hashes.has(row.file.$file))),
    ]
  }

  /** Lists the claims whose writes no tab has yet to deliver. */
  deliveredClaims(): Promise<ClaimRow[]> {
    return this.#storage.read(WRITE_TABLES, async (tables) => {
      const refused = (await tables.refused.all()).map(({ write }) => write)
      const queued = queuedClaims([...(await pendingIn(tables)), ...refused])
      return (await tables.claims.all()).filter(({ key }) => !queued.has(key))
    })
  }

  async removeClaims(rows: readonly ClaimRow[]): Promise<void> {
    if (rows.length === 0) return
    await this.#delete(async ({ claims }) => rows.forEach(({ key }) => claims.delete(key)))
  }

  /** The most bytes of files that this storage accepts, however much room there is. */
  get maxBytes(): number {
    const isUnlimited = this.#storage.readsOnDemand || hasIndexedDb(this.#platform)
    return isUnlimited ? Infinity : MAX_LOADED_BYTES
  }

  /** Stores a file added on this device. To make room, evicts files that a node already has. */
  async put(file: FileReference, content: Content): Promise<void> {
    const rows = this.maxBytes < Infinity ? await this.#rowsWithBytes() : []
    const nowMs = this.#platform.nowMs()
    const rank = (row: FileRow) => Number(awaitsWrite(row, nowMs) || isCopied(row))
    rows.sort((a, b) => rank(a) - rank(b) || a.atMs - b.atMs)
    let excess = rows.reduce((sum, row) => sum + row.file.size, file.size - this.maxBytes)
    const spare = rows.filter(
      (row) => isSpare(row, nowMs) && (excess -= row.file.size) > -row.file.size,
    )
    if (excess > 0) throw clientError('STORAGE_FAILED', 'it takes at most 128 MiB of files', true)
    await this.evict(spare)
    await this.#storage.withEviction(() => this.#add(file, content, true))
  }

  /** Stores a fetched file, if there is room. */
  cache(file: FileReference, content: Content): Promise<void> {
    return this.#add(file, content, false)
  }

  async #add(file: FileReference, content: Content, isUnsent: boolean): Promise<void> {
    const id = this.#platform.randomHex(32)
    const draft: FileRow = {
      ...{ key: `draft ${id}`, file, id, atMs: this.#platform.nowMs() },
      ...{ isUnsent: false, paths: [], isCached: !isUnsent },
    }
    await this.#storage.changeIfRoom(RECORD, async ({ files }) => files.put(draft))
    this.#adding.add(draft)
    try {
      for (let at = 0; at < file.size; at += CHUNK_BYTES) {
        const bytes = await bytesOf(content.slice(at, at + CHUNK_BYTES))
        await this.#putChunk(draft, at, bytes)
      }
      const atMs = isUnsent ? draft.atMs : 0
      const row = {
        ...draft,
        key: `file ${file.$file}`,
        isUnsent,
        isUnreferenced: isUnsent,
        atMs,
      }
      await this.#storage.changeIfRoom(RECORD, async (tables) => {
        // Another tab may have evicted the draft.
        if (!(await tables.files.get(draft.key))) throw new Error(EVICTED)
        await putFileRow(tables, row)
      })
    } catch (error) {
      if (this.#adding.has(draft)) await this.evict([draft])
      throw error
    } finally {
      this.#adding.delete(draft)
    }
  }

  async read(row: FileRow, start = 0, end = row.file.size): Promise<Content> {
    const first = start - (start % CHUNK_BYTES)
    const parts: Content[] = []
    for (let at = first; at < end; at += CHUNK_BYTES) {
      const chunk = await this.#chunksOf(row).read(RECORD, ({ chunks }) =>
        chunks.get(`${row.id} ${at}`),
      )
      if (chunk === undefined) throw transferError('FILE_DAMAGED', row.file.$file)
      // Copy a stored Blob: it would keep its room while the app holds it, or vanish with its row.
      const bytes =
        'blob' in chunk ? new Uint8Array(await chunk.blob.arrayBuffer()) : fromBase64(chunk.text)
      const cipher = await this.#chunksOf(row).chunkCipher()
      const plain = cipher ? cipher.open(`${row.id} ${at}`, bytes) : bytes
      if (plain === undefined) throw transferError('FILE_DAMAGED', row.file.$file)
      parts.push(contentOf([plain]))
    }
    return contentOf(parts).slice(start - first, end - first)
  }

  /** Removes a file, unless its row has changed since it was read. */
  async remove(row: FileRow): Promise<void> {
    const draft = draftOf(row)
    try {
      const isSame = await this.#storage.changeIfRoom(RECORD, async ({ files }) => {
        if (JSON.stringify(await files.get(row.key)) !== JSON.stringify(row)) return false
        files.delete(row.key)
        files.put(draft)
        return true
      })
      if (!isSame) return
      await this.#chunksOf(row).changeIfRoom(RECORD, async ({ chunks }) => {
        for (const key of chunkKeys(row)) chunks.delete(key)
      })
      this.#chunksOf(row).compactSoon()
      await this.#storage.changeIfRoom(RECORD, async ({ files }) => files.delete(draft.key))
    } catch (error) {
      if (!isFull(error)) throw error
      await this.evict([row, draft])
    }
  }

  /** Removes files, even from a full storage. Deletes the bytes before the rows, so that a crash leaves no orphans. */
  async evict(rows: readonly FileRow[]): Promise<void> {
    if (rows.length === 0) return
    for (const chunks of new Set(rows.map((row) => this.#chunksOf(row))))
      await this.#purgeChunks(chunks, rows)
    await this.#delete((tables) => deleteFileRows(tables, rows))
  }

  #delete(remove: (tables: Tables) => Promise<void>): Promise<void> {
    // A purge reads a whole log, so try the cheap way first.
    return this.#storage
      .changeIfRoom(RECORD, remove)
      .catch(() => this.#storage.purge(RECORD, remove))
  }

  /** Evicts a share of the bytes of the files that a node has. False if there are none. */
  async evictShare(share: number): Promise<boolean> {
    const nowMs = this.#platform.nowMs()
    const spare = (await this.#rowsWithBytes()).filter(
      (row) => isSpare(row, nowMs) && !awaitsWrite(row, nowMs),
    )
    // Evict the device's own files first, oldest first: fetched files belong to synced entries.
    const rank = (row: FileRow) => Number(row.atMs === 0) + Number(isCopied(row))
    spare.sort((a, b) => rank(a) - rank(b) || a.atMs - b.atMs)
    let left = share * spare.reduce((sum, { file }) => sum + file.size, 0)
    const chosen = spare.filter(({ file }) => (left -= file.size) + file.size > 0)
    await this.evict(chosen)
    return chosen.length > 0
  }

  /** Omits the downloads whose first chunk is still to come. That chunk would outlive the eviction of their row. */
  async #rowsWithBytes(): Promise<FileRow[]> {
    const nowMs = this.#platform.nowMs()
    const hasBegun = ({ id }: FileRow) =>
      this.#bytes.cache
        .read(RECORD, ({ chunks }) => chunks.get(`${id} 0`))
        // A full storage may not open before the eviction.
        .then(Boolean, () => true)
    const rows: FileRow[] = []
    // Another tab may have given a spare file something to send.
    this.records.invalidate()
    const [all, , pinned] = await this.rowsAndClaims()
    for (const row of all)
      // No eviction may take the file of a set-aside entry.
      if (pinned.has(row)) rows.push({ ...row, isUnsent: true })
      else if (!row.isCached || !mayBeGrowing(row, nowMs) || (await hasBegun(row))) rows.push(row)
    return rows
  }

  #purgeChunks(bytes: Storage, rows: readonly FileRow[]): Promise<void> {
    const keys = rows.filter((row) => this.#chunksOf(row) === bytes).flatMap(chunkKeys)
    return bytes.purge(RECORD, async ({ chunks }) => keys.forEach((key) => chunks.delete(key)))
  }

  /** Stores a Blob where that is possible: Chromium frees its room at once, and that of a text only much later. */
  async #putChunk(
    draft: FileRow,
    at: number,
    plain: Uint8Array<ArrayBuffer>,
    asBlob = true,
  ): Promise<void> {
    const key = `${draft.id} ${at}`
    const bytes = this.#chunksOf(draft)
    const cipher = await bytes.chunkCipher()
    const content = contentOf([cipher ? cipher.seal(key, plain) : plain])
    const put = async (chunk: ChunkRow): Promise<void> => {
      if (!this.#adding.has(draft)) throw clientError('CLIENT_ERASED')
      await bytes.changeIfRoom(RECORD, async ({ chunks }) => {
        // If another tab has evicted the download, no row would lead to this chunk.
        if (draft.isCached && at > 0 && !(await chunks.get(`${draft.id} 0`)))
          throw new Error(EVICTED)
        chunks.put(cipher ? { isSealed: true, ...chunk } : chunk)
      })
    }
    let isStored = false
    try {
      if (asBlob && hasBlobs() && (await bytes.holdsBlobs())) {
        await put({ key, blob: content as Blob })
        isStored = true
      }
    } catch (error) {
      // The private windows of Safari refuse Blobs.
      if (isFull(error)) throw error
    }
    if (!isStored) await put({ key, text: await toBase64(content) })
    // The put may have reopened a cleared database, to which another tab has given a new key. A refused Blob
    // reopens the database too, so it must not be tried again.
    if (cipher && cipher !== (await bytes.chunkCipher()))
      await this.#putChunk(draft, at, plain, isStored)
  }

  #chunksOf({ isCached }: FileRow): Storage {
    return isCached ? this.#bytes.cache : this.#bytes.own
  }

  /** Removes the files that a node has, without a trace. Another tab may have added others, or be adding one. */
  async eraseSpare(): Promise<void> {
    await this.abandon()
    const nowMs = this.#platform.nowMs()
    await this.purge((await this.rows()).filter((row) => isSpare(row, nowMs)))
  }

  /** Stops the files that are being added, and removes what is written of them. */
  async abandon(): Promise<void> {
    const drafts = [...this.#adding]
    this.#adding.clear()
    if (drafts.length > 0) await this.purge(drafts)
  }

  /** Removes the bytes of these files without a trace, and leaves their rows to the caller. */
  async eraseBytes(rows: readonly FileRow[]): Promise<void> {
    for (const chunks of [this.#bytes.own, this.#bytes.cache]) await this.#purgeChunks(chunks, rows)
  }

  /** Removes the bytes before the rows, so that a crash leaves no bytes unknown. */
  async purge(rows: readonly FileRow[]): Promise<void> {
    await this.eraseBytes(rows)
    await this.#storage.purge(RECORD, (tables) => deleteFileRows(tables, rows))
  }
}

/** Saves a file's row, replacing any earlier one. The new row inherits the earlier row's pending uploads. */
export async function putFileRow({ files }: Tables, row: FileRow): Promise<void> {
  const known = (await files.get(row.key)) ?? row
  if (known.id !== row.id) files.put(draftOf(known))
  files.delete(`draft ${row.id}`)
  files.put({
    ...row,
    ...(known.author && { author: known.author }),
    isUnsent: row.isUnsent || known.isUnsent,
    paths: [...new Set([...row.paths, ...known.paths])],
  })
}

async function deleteFileRows({ files }: Tables, rows: readonly FileRow[]): Promise<void> {
  const now = await Promise.all(rows.map(({ key }) => files.get(key)))
  // The file may have been put anew meanwhile.
  for (const [at, { key, id }] of rows.entries()) if (now[at]?.id === id) files.delete(key)
}

function chunkKeys({ id, file }: FileRow): string[] {
  const length = Math.ceil(file.size / CHUNK_BYTES)
  return Array.from({ length }, (_, n) => `${id} ${n * CHUNK_BYTES}`)
}

function draftOf(row: FileRow): FileRow {
  return { ...row, key: `draft ${row.id}`, atMs: 0, isUnsent: false }
}
