import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { appendFile, mkdir, open, opendir, rename, rm, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { skerryError, skerryErrorFrom } from '../core/errors.ts'
import { FILE_HASH, MAX_PIECE_BYTES } from '../core/file.ts'
import { PRIVATE_DIRECTORY, PRIVATE_FILE } from '../core/mode.ts'
import { syncPath } from '../runtime/fsync.ts'
import { FILES, type Volume } from './volume.ts'

/** Sync a growing file this often. One large flush would delay the fsync of every commit. */
const SYNCED_BYTES = 4 * 1024 * 1024

/** The part of the disk that files leave free for entries. */
const RESERVE = { share: 0.05, maxBytes: 1024 ** 3 }

/** The folder `files` of a data directory. The first file creates it. */
export class FolderVolume implements Volume {
  readonly #data: string
  readonly #folder: string

  constructor(data: string) {
    this.#data = data
    this.#folder = join(data, FILES)
  }

  get exists(): boolean {
    return existsSync(this.#folder)
  }

  async size(name: string): Promise<number | undefined> {
    try {
      return (await stat(join(this.#folder, name))).size
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw error
    }
  }

  async append(name: string, at: number, bytes: Uint8Array): Promise<void> {
    try {
      if (at === 0) await mkdir(this.#folder, { recursive: true, mode: PRIVATE_DIRECTORY })
      await appendFile(join(this.#folder, name), bytes, { mode: PRIVATE_FILE })
      if ((at % SYNCED_BYTES) + bytes.length >= SYNCED_BYTES) await this.#sync(name)
    } catch (error) {
      throw writeFailure(error, name)
    }
  }

  async *read(name: string, start: number, end: number): AsyncGenerator<Uint8Array> {
    await using handle = await open(join(this.#folder, name))
    for (let at = start; at < end;) {
      const bytes = Buffer.allocUnsafe(Math.min(MAX_PIECE_BYTES, end - at))
      const { bytesRead } = await handle.read(bytes, 0, bytes.length, at)
      if (bytesRead === 0) throw skerryError('FILE_FAILED', name, 'it ends too early')
      at += bytesRead
      yield bytes.subarray(0, bytesRead)
    }
  }

  async finish(name: string, file: string): Promise<void> {
    try {
      await this.#sync(name)
      await rename(join(this.#folder, name), join(this.#folder, file)).catch(
        async (error: NodeJS.ErrnoException) => {
          // Windows refuses to replace a file that is being read. One with the same hash needs no replacing.
          if (
            error.code !== 'EPERM' ||
            !FILE_HASH.test(file) ||
            (await this.size(file)) === undefined
          )
            throw error
          await this.remove(name)
        },
      )
      for (const folder of [this.#folder, this.#data]) await syncPath(folder)
    } catch (error) {
      throw writeFailure(error, name)
    }
  }

  /**
   * Removes an arriving file if its sync fails. Linux then no longer tries to write its bytes, but still shows them
   * from memory. So they would have the right hash and the next sync would succeed, though the disk lacks them.
   */
  async #sync(name: string): Promise<void> {
    try {
      await syncPath(join(this.#folder, name))
    } catch (error) {
      if (!FILE_HASH.test(name)) await this.remove(name)
      throw error
    }
  }

  remove(name: string): Promise<void> {
    return rm(join(this.#folder, name), { force: true })
  }

  async *list(): AsyncGenerator<string> {
    if (!this.exists) return
    for await (const { name } of await opendir(this.#folder)) if (FILE_HASH.test(name)) yield name
  }

  async room(): Promise<number> {
    const { blocks, bavail, bsize } = await statfs(this.#data)
    if (blocks === 0) return Infinity
    return bavail * bsize - Math.min(RESERVE.maxBytes, RESERVE.share * blocks * bsize)
  }
}

/** Names the cause by its code alone, since the system's message has the path of the data directory. */
function writeFailure(error: unknown, name: string): unknown {
  const { code } = error as NodeJS.ErrnoException
  if (code === undefined) return error
  if (code === 'ENOSPC' || code === 'EDQUOT') return skerryError('FILES_FULL')
  return skerryErrorFrom(error, 'FILE_FAILED', name.split('.')[0]!, `the disk answers ${code}`)
}

/** Computes the SHA-256 of what a volume has stored under this name. */
export async function hashOf(volume: Volume, name: string): Promise<string> {
  const sum = createHash('sha256')
  for await (const bytes of volume.read(name, 0, (await volume.size(name)) ?? 0)) sum.update(bytes)
  return sum.digest('hex')
}
