import type { FileReference } from '../../../core/file.ts'
import { clientError } from '../../error.ts'
import { fromBase64, toBase64 } from '../../files/base64.ts'
import { bytesOf } from '../../files/transport.ts'
import type { Platform } from '../../platform.ts'
import type { Table } from '../storage/engine.ts'
import { isFull } from '../error.ts'
import type { Storage } from '../storage/storage.ts'

const CHUNK_BYTES = 256 * 1024

/** The limit on files without IndexedDB. Other storages are read into memory at once, and would no longer open. */
const MAX_LOADED_BYTES = 128 * 1024 * 1024

/** The age from which a file that is being written counts as left behind by a crash. */
const ABANDONED_MS = 3_600_000

/** How long a file that a node has waits on the device for its first write. That write may go to another node. */
const AWAITS_WRITE_MS = 3_600_000

/** A file on this device. */
export interface FileRow {
  /** `file HASH`, or `draft ID` while its bytes are being written or removed. */
  readonly key: string
  readonly file: FileReference
  /** The name of its chunks. */
  readonly id: string
  /** The time at which it was put or delivered; 0 if it was fetched. */
  readonly atMs: number
  /** True until a node has the file, and has attached it to `paths`. */
  readonly isUnsent: boolean
  /** The paths at which this device has written references to it. */
  readonly paths: readonly string[]
  /** True from a put until a write refers to the file. */
  readonly isUnreferenced?: boolean
  /** True if its chunks are in the storage of fetched files. */
  readonly isCached?: boolean
}

/** A part of a file. */
type Chunk = { readonly key: string } & ({ readonly text: string } | { readonly blob: Blob })

/** The storages with the bytes of all users. The fetched ones have their own, since a full disk can only empty a log. */
export interface ByteStorages {
  readonly own: Storage
  readonly cache: Storage
}

export function isDraft({ key }: FileRow): boolean {
  return key.startsWith('draft ')
}

/** True if the write that refers to a file is still to come, and the device may then have to send it again. */
export function awaitsWrite({ isUnreferenced, atMs }: FileRow, nowMs: number): boolean {
  return isUnreferenced === true && nowMs - atMs < AWAITS_WRITE_MS
}

/** True if the file may be evicted, since a node has it or nobody needs it. */
export function isSpare(row: FileRow, nowMs: number): boolean {
  return isDraft(row) && !row.isCached ? nowMs - row.atMs > ABANDONED_MS : !row.isUnsent
}

/**
 * One user's files. The rows lie beside the outbox. The bytes of all users lie in storages of their own, so that they
 * delay no write and no start.
 */
export class FileStore {
  readonly #platform: Platform
  readonly #storage: Storage
  readonly #bytes: ByteStorages
  readonly #adding = new Set<FileRow>()

  constructor(platform: Platform, storage: Storage, bytes: ByteStorages) {
    this.#platform = platform
    this.#storage = storage
    this.#bytes = bytes
  }

  async rows(): Promise<FileRow[]> {
    const rows = await this.#storage.readRecords((table) => table.all())
    return (rows as FileRow[]).filter((row) => 'file' in row)
  }

  row(hash: string): Promise<FileRow | undefined> {
    return this.#storage.readRecords(
      (table) => table.get(`file ${hash}`) as Promise<FileRow | undefined>,
    )
  }

  /** Changes the rows of these files, as far as they have one. */
  update(hashes: readonly string[], change: (row: FileRow) => Partial<FileRow>): Promise<void> {
    return this.#storage.withEviction(() =>
      this.#storage.changeRecords(async (table) => {
        const rows = await Promise.all(hashes.map((hash) => table.get(`file ${hash}`)))
        for (const row of rows as (FileRow | undefined)[])
          if (row) table.put({ ...row, ...change(row) })
      }),
    )
  }

  /** The most bytes of files that this storage takes, however much room there is. */
  get maxBytes(): number {
    return this.#platform.globals.indexedDB === undefined ? MAX_LOADED_BYTES : Infinity
  }

  /** Stores a file of this device, and evicts for it what a node has. */
  async put(file: FileReference, blob: Blob): Promise<void> {
    const rows = await this.rows()
    const nowMs = this.#platform.nowMs()
    rows.sort(
      (a, b) => Number(awaitsWrite(a, nowMs)) - Number(awaitsWrite(b, nowMs)) || a.atMs - b.atMs,
    )
    let excess = rows.reduce((sum, row) => sum + row.file.size, file.size - this.maxBytes)
    const spare = rows.filter(
      (row) => isSpare(row, nowMs) && (excess -= row.file.size) > -row.file.size,
    )
    if (excess > 0) throw clientError('STORAGE_FAILED', 'it takes at most 128 MiB of files')
    await this.evict(spare)
    await this.#storage.withEviction(() => this.#add(file, blob, true))
  }

  /** Stores a fetched file, if there is room. */
  cache(file: FileReference, blob: Blob): Promise<void> {
    return this.#add(file, blob, false)
  }

  async #add(file: FileReference, blob: Blob, isUnsent: boolean): Promise<void> {
    const id = this.#platform.randomHex(32)
    const draft: FileRow = {
      ...{ key: `draft ${id}`, file, id, atMs: this.#platform.nowMs() },
      ...{ isUnsent: false, paths: [], isCached: !isUnsent },
    }
    await this.#storage.changeRecords(async (table) => table.put(draft))
    this.#adding.add(draft)
    try {
      for (let at = 0; at < file.size; at += CHUNK_BYTES) {
        const bytes = new Blob([await bytesOf(blob.slice(at, at + CHUNK_BYTES))])
        await this.#putChunk(draft, `${id} ${at}`, bytes)
      }
      // Another tab may have evicted the draft.
      if (!(await this.#storage.readRecords((table) => table.get(draft.key))))
        throw new Error('the storage became full while the file was written')
      const atMs = isUnsent ? draft.atMs : 0
      await this.#adopt({
        ...draft,
        key: `file ${file.$file}`,
        isUnsent,
        isUnreferenced: isUnsent,
        atMs,
      })
    } catch (error) {
      if (this.#adding.has(draft)) await this.evict([draft])
      throw error
    } finally {
      this.#adding.delete(draft)
    }
  }

  async read(row: FileRow, start = 0, end = row.file.size): Promise<Blob> {
    const first = start - (start % CHUNK_BYTES)
    const parts: Blob[] = []
    for (let at = first; at < end; at += CHUNK_BYTES) {
      const chunk = await this.#chunksOf(row).readRecords(
        (table) => table.get(`${row.id} ${at}`) as Promise<Chunk | undefined>,
      )
      if (chunk === undefined) throw clientError('FILE_DAMAGED', row.file.$file)
      // Copy a stored Blob: it would keep its room while the app holds it, or vanish with its row.
      parts.push(
        'blob' in chunk ? new Blob([await chunk.blob.arrayBuffer()]) : fromBase64(chunk.text),
      )
    }
    return new Blob(parts).slice(start - first, end - first)
  }

  /** Removes a file, unless its row has changed since it was read. */
  async remove(row: FileRow): Promise<void> {
    const draft = draftOf(row)
    try {
      const isSame = await this.#storage.changeRecords(async (table) => {
        if (JSON.stringify(await table.get(row.key)) !== JSON.stringify(row)) return false
        table.delete(row.key)
        table.put(draft)
        return true
      })
      if (!isSame) return
      await this.#chunksOf(row).changeRecords(async (table) => {
        for (const key of chunkKeys(row)) table.delete(key)
      })
      await this.#storage.changeRecords(async (table) => table.delete(draft.key))
    } catch (error) {
      if (!isFull(error)) throw error
      await this.evict([row, draft])
    }
  }

  /** Removes files, even from a full storage. The bytes go first, so that a crash leaves no bytes unknown. */
  async evict(rows: readonly FileRow[]): Promise<void> {
    if (rows.length === 0) return
    for (const chunks of new Set(rows.map((row) => this.#chunksOf(row))))
      await this.#purgeChunks(chunks, rows)
    const remove = async (table: Table): Promise<void> => {
      const now = (await Promise.all(rows.map(({ key }) => table.get(key)))) as FileRow[]
      // The file may have been put anew meanwhile.
      for (const [at, { key, id }] of rows.entries()) if (now[at]?.id === id) table.delete(key)
    }
    // A purge reads a whole log, so try the cheap way first.
    await this.#storage.changeRecords(remove).catch(() => this.#storage.purgeRecords(remove))
  }

  #purgeChunks(chunks: Storage, rows: readonly FileRow[]): Promise<void> {
    const keys = rows.filter((row) => this.#chunksOf(row) === chunks).flatMap(chunkKeys)
    return chunks.purgeRecords(async (table) => keys.forEach((key) => table.delete(key)))
  }

  /** Stores a Blob where that is possible: Chromium frees its room at once, and that of a text only much later. */
  async #putChunk(draft: FileRow, key: string, blob: Blob): Promise<void> {
    const chunks = this.#chunksOf(draft)
    const put = async (chunk: Chunk): Promise<void> => {
      if (!this.#adding.has(draft)) throw clientError('CLIENT_ERASED')
      await chunks.changeRecords(async (table) => table.put(chunk))
    }
    try {
      if (await chunks.holdsBlobs()) return await put({ key, blob })
    } catch (error) {
      // The private windows of Safari refuse Blobs.
      if (isFull(error)) throw error
    }
    await put({ key, text: await toBase64(blob) })
  }

  #chunksOf({ isCached }: FileRow): Storage {
    return isCached ? this.#bytes.cache : this.#bytes.own
  }

  /** Removes all files without a trace, even on a full device. */
  async erase(): Promise<void> {
    await this.abandon()
    await this.#purge(await this.rows())
  }

  /** Stops the files that are being added, and removes what is written of them. */
  async abandon(): Promise<void> {
    const drafts = [...this.#adding]
    this.#adding.clear()
    if (drafts.length > 0) await this.#purge(drafts)
  }

  /** Removes the bytes before the rows, so that a crash leaves no bytes unknown. */
  async #purge(rows: readonly FileRow[]): Promise<void> {
    for (const chunks of [this.#bytes.own, this.#bytes.cache]) await this.#purgeChunks(chunks, rows)
    await this.#storage.purgeRecords(async (table) => rows.forEach(({ key }) => table.delete(key)))
  }

  /** Moves another user's unsent files here. */
  async takeOver(from: Storage): Promise<void> {
    for (const row of await new FileStore(this.#platform, from, this.#bytes).rows()) {
      if (!row.isUnsent) continue
      await this.#storage.withEviction(() => this.#adopt(row))
      await from.withEviction(() => from.changeRecords(async (table) => table.delete(row.key)))
    }
  }

  /** Saves a row in place of any other of its file, and keeps that one's duties. */
  #adopt(row: FileRow): Promise<void> {
    return this.#storage.changeRecords(async (table) => {
      const known = ((await table.get(row.key)) ?? row) as FileRow
      if (known.id !== row.id) table.put(draftOf(known))
      table.delete(`draft ${row.id}`)
      table.put({
        ...row,
        isUnsent: row.isUnsent || known.isUnsent,
        paths: [...new Set([...row.paths, ...known.paths])],
      })
    })
  }
}

function chunkKeys({ id, file }: FileRow): string[] {
  const length = Math.ceil(file.size / CHUNK_BYTES)
  return Array.from({ length }, (_, n) => `${id} ${n * CHUNK_BYTES}`)
}

function draftOf(row: FileRow): FileRow {
  return { ...row, key: `draft ${row.id}`, atMs: 0, isUnsent: false }
}
