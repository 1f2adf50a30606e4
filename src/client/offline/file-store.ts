import type { FileReference } from '../../core/file.ts'
import { clientError } from '../error.ts'
import { fromBase64, toBase64 } from '../files/base64.ts'
import { randomHex } from '../platform.ts'
import { globals } from './platform.ts'
import type { Storage } from './storage.ts'

const CHUNK_BYTES = 256 * 1024

/** The limit on files without IndexedDB. Other storages are read into memory at once, and would no longer open. */
const MAX_LOADED_BYTES = 128 * 1024 * 1024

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
}

export function isDraft({ key }: FileRow): boolean {
  return key.startsWith('draft ')
}

/**
 * One user's files. The rows lie beside the outbox. The bytes of all users lie in a storage of their own, so that they
 * delay no write and no start.
 */
export class FileStore {
  readonly #storage: Storage
  readonly #chunks: Storage
  readonly #adding = new Set<FileRow>()

  constructor(storage: Storage, chunks: Storage) {
    this.#storage = storage
    this.#chunks = chunks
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

  /** Changes a file's row, if it has one. */
  update(hash: string, change: (row: FileRow) => Partial<FileRow>): Promise<void> {
    return this.#storage.changeRecords(async (table) => {
      const row = (await table.get(`file ${hash}`)) as FileRow | undefined
      if (row) table.put({ ...row, ...change(row) })
    })
  }

  /** @throws SKERRY_STORAGE_FAILED */
  async assertRoom(size: number): Promise<void> {
    if (globals.indexedDB !== undefined) return
    const bytes = (await this.rows()).reduce((sum, { file }) => sum + file.size, size)
    if (bytes > MAX_LOADED_BYTES)
      throw clientError('STORAGE_FAILED', 'it takes at most 128 MiB of files')
  }

  async add(file: FileReference, blob: Blob, isUnsent: boolean): Promise<void> {
    const id = randomHex(32)
    const draft = { key: `draft ${id}`, file, id, atMs: Date.now(), isUnsent: false, paths: [] }
    await this.#storage.changeRecords(async (table) => table.put(draft))
    this.#adding.add(draft)
    try {
      await this.assertRoom(0)
      for (let at = 0; at < file.size; at += CHUNK_BYTES) {
        const text = await toBase64(blob.slice(at, at + CHUNK_BYTES))
        if (!this.#adding.has(draft)) throw clientError('CLIENT_ERASED')
        await this.#chunks.changeRecords(async (table) => table.put({ key: `${id} ${at}`, text }))
      }
      const atMs = isUnsent ? draft.atMs : 0
      await this.#adopt({ ...draft, key: `file ${file.$file}`, isUnsent, atMs })
    } catch (error) {
      if (this.#adding.has(draft)) await this.#purge([draft])
      throw error
    } finally {
      this.#adding.delete(draft)
    }
  }

  async read({ id, file }: FileRow, start = 0, end = file.size): Promise<Blob> {
    const first = start - (start % CHUNK_BYTES)
    const parts: Blob[] = []
    for (let at = first; at < end; at += CHUNK_BYTES) {
      const chunk = await this.#chunks.readRecords((table) => table.get(`${id} ${at}`))
      if (chunk === undefined) throw clientError('FILE_DAMAGED', file.$file)
      parts.push(fromBase64((chunk as { text: string }).text))
    }
    return new Blob(parts).slice(start - first, end - first)
  }

  /** Removes a file, unless its row has changed since it was read. */
  async remove(row: FileRow): Promise<void> {
    const draft = draftOf(row)
    const isSame = await this.#storage.changeRecords(async (table) => {
      if (JSON.stringify(await table.get(row.key)) !== JSON.stringify(row)) return false
      table.delete(row.key)
      table.put(draft)
      return true
    })
    if (!isSame) return
    await this.#chunks.changeRecords(async (table) => {
      for (let at = 0; at < row.file.size; at += CHUNK_BYTES) table.delete(`${row.id} ${at}`)
    })
    await this.#storage.changeRecords(async (table) => table.delete(draft.key))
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
    await this.#chunks.purgeRecords(async (table) => {
      for (const { id, file } of rows)
        for (let at = 0; at < file.size; at += CHUNK_BYTES) table.delete(`${id} ${at}`)
    })
    await this.#storage.purgeRecords(async (table) => rows.forEach(({ key }) => table.delete(key)))
  }

  /** Moves another user's unsent files here. */
  async takeOver(from: Storage): Promise<void> {
    for (const row of await new FileStore(from, this.#chunks).rows()) {
      if (!row.isUnsent) continue
      await this.#adopt(row)
      await from.changeRecords(async (table) => table.delete(row.key))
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

function draftOf(row: FileRow): FileRow {
  return { ...row, key: `draft ${row.id}`, atMs: 0, isUnsent: false }
}
