import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { messageOf, skerryErrorFrom } from '../../../core/errors.ts'
import { PRIVATE_DIRECTORY, PRIVATE_FILE } from '../../../core/mode.ts'
import { isDesktopFile } from '../../../runtime/empty-folder.ts'
import { syncPath, syncUpwards } from '../../../runtime/fsync.ts'
import type { Bucket } from '../continuous/bucket.ts'
import { nameHeader } from '../continuous/names.ts'

/** The ending of an object that is being written. After a crash, it is listed and deleted with its base or file. */
const DRAFT = '.draft'

/** The ending of the file beside a folder that has its last note. */
const NOTE = '.note'

/** A folder that serves as a bucket, such as one on a second disk or a share. */
export class FolderBucket implements Bucket {
  readonly #dir: string

  constructor(dir: string) {
    this.#dir = resolve(dir)
  }

  get location(): string {
    return this.#dir
  }

  async put(name: string, bytes: Uint8Array, note?: string): Promise<void> {
    const file = join(this.#dir, name)
    try {
      const made = await mkdir(dirname(file), { recursive: true, mode: PRIVATE_DIRECTORY })
      await writeFile(file + DRAFT, bytes, { flush: true, mode: PRIVATE_FILE })
      await rename(file + DRAFT, file)
      await (made === undefined ? syncPath : syncUpwards)(dirname(file))
      if (note === undefined) return
      const noteFile = dirname(file) + NOTE
      await writeFile(noteFile + DRAFT, note, { mode: PRIVATE_FILE })
      await rename(noteFile + DRAFT, noteFile)
    } catch (error) {
      throw this.#explain(error)
    }
  }

  get(name: string): Promise<Uint8Array | undefined> {
    return this.#unlessMissing(readFile(join(this.#dir, name)))
  }

  getNote(name: string): Promise<string | undefined> {
    return this.#unlessMissing(readFile(dirname(join(this.#dir, name)) + NOTE, 'utf8'))
  }

  async list(folder: string, after = ''): Promise<string[]> {
    const found = await this.#unlessMissing(
      readdir(join(this.#dir, folder), { withFileTypes: true }),
    )
    return (found ?? [])
      .filter(({ name }) => !isDesktopFile(name))
      .map((entry) => `${folder}${entry.name}${entry.isDirectory() ? '/' : ''}`)
      .filter((name) => name > after)
      .sort()
  }

  /** The header is the last object of its run, so the run's folder goes with it. */
  async delete(name: string): Promise<void> {
    const file = join(this.#dir, name)
    const isHeader = name === nameHeader(basename(dirname(file)))
    await this.#unlessMissing(rm(isHeader ? dirname(file) : file, { recursive: isHeader }))
  }

  close(): void {}

  async #unlessMissing<T>(work: Promise<T>): Promise<T | undefined> {
    try {
      return await work
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw this.#explain(error)
    }
  }

  #explain(error: unknown): Error {
    return skerryErrorFrom(error, 'BUCKET_FAILED', this.#dir, messageOf(error))
  }
}
