import { randomId } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { FairSemaphore } from '../../core/fair-semaphore.ts'
import type { UploadProgress } from '../../core/file.ts'
import type { Attachments } from './attachments.ts'
import type { Bearer, FileContext } from './context.ts'
import { damagedName, type Fact } from './ledger.ts'

/** A piece of a file. An empty piece asks for the offset at which to resume. */
export interface Piece {
  readonly file: string
  readonly size: number
  readonly at: number
  readonly bytes: Uint8Array
}

/** Names the bytes of a `partial` fact in the volume. */
export function partialName({ file, owner }: Fact): string {
  return `${file}.${owner}`
}

/** Receives files from callers and peers, and keeps them once their hash is verified. */
export class Uploads {
  readonly #context: FileContext
  readonly #attachments: Attachments
  readonly #locks = new FairSemaphore({ total: Infinity, each: 1 })

  constructor(context: FileContext, attachments: Attachments) {
    this.#context = context
    this.#attachments = attachments
  }

  /**
   * Accepts a piece if it begins at the expected offset. After the last piece, attaches the file to `paths`.
   * @throws SKERRY_FILE_TOO_LARGE, SKERRY_FILES_FULL, SKERRY_FILE_DAMAGED, SKERRY_REQUEST_INVALID
   */
  async take(bearer: Bearer, paths: readonly string[], piece: Piece): Promise<UploadProgress> {
    const { file, size, at, bytes } = piece
    if (at + bytes.length > size)
      throw skerryError('REQUEST_INVALID', 'the chunk extends beyond the end of the file')
    // Keep senders apart, or one could gain another's file by adding its last byte.
    const partial: Fact = {
      kind: 'partial',
      file,
      owner: this.#context.env.hash(`${size} ${bearer.owner}`).slice(0, 32),
      by: bearer.owner,
    }
    const release = await this.#locks.take(partialName(partial), 1)
    try {
      const attachments = this.#attachments
      const isHere = (await attachments.mayAttach(bearer, paths, file)) && (await this.#check(file))
      if (isHere && (await attachments.attach(bearer, paths, file)))
        return { received: size, complete: true }
      const received = await this.#append(partial, piece)
      if (received < size) return { received, complete: false }
      if ((await this.#context.hashOf(partialName(partial))) !== file) {
        await this.#discard(partial)
        throw skerryError('FILE_DAMAGED', file)
      }
      await this.#finish(bearer, paths, partial, piece)
      return { received, complete: true }
    } finally {
      release()
    }
  }

  /** Receives a whole file whose hash is not known yet. Such an upload can't be resumed. */
  async takeWhole(bearer: Bearer, paths: readonly string[], pieces: AsyncIterable<Uint8Array>) {
    const { env, ledger, volume, hashOf } = this.#context
    const partial: Fact = { kind: 'partial', file: randomId(env), owner: 'whole', by: bearer.owner }
    const name = partialName(partial)
    await ledger.save([partial])
    try {
      let size = 0
      for await (const bytes of pieces) {
        await this.assertRoom(size + bytes.length, size)
        await volume.append(name, size, bytes)
        size += bytes.length
      }
      if (size === 0) await volume.append(name, 0, new Uint8Array())
      const $file = await hashOf(name)
      await this.#finish(bearer, paths, partial, { file: $file, size })
      return { $file, size }
    } catch (error) {
      await this.#discard(partial).catch(this.#context.failed)
      throw error
    }
  }

  /** @throws SKERRY_FILE_TOO_LARGE, SKERRY_FILES_FULL */
  async assertRoom(size: number, received = 0): Promise<void> {
    const { maxFileBytes, volume } = this.#context
    if (size > maxFileBytes) throw skerryError('FILE_TOO_LARGE', maxFileBytes)
    if (size - received > (await volume.room())) throw skerryError('FILES_FULL')
  }

  /** True if the stored file has its hash. Sets a damaged one aside, so that it is put or fetched again. */
  async #check(file: string): Promise<boolean> {
    const { volume, hashOf } = this.#context
    // Two uploads of one file must not set aside what the other has just repaired.
    const release = await this.#locks.take(file, 1)
    try {
      if ((await volume.size(file)) === undefined) return false
      if ((await hashOf(file).catch(asDamage)) === file) return true
      await volume.finish(file, damagedName(file))
      return false
    } finally {
      release()
    }
  }

  async #append(partial: Fact, { size, at, bytes }: Piece): Promise<number> {
    const { ledger, volume } = this.#context
    const stored = await volume.size(partialName(partial))
    if (stored === size) return size
    const received = stored ?? 0
    await this.assertRoom(size, received)
    if (at !== received || (bytes.length === 0 && size > 0)) return received
    // Save the fact first, so that the collector finds all bytes.
    if (at === 0) await ledger.save([partial])
    await volume.append(partialName(partial), at, bytes)
    return at + bytes.length
  }

  async #finish(
    bearer: Bearer,
    paths: readonly string[],
    partial: Fact,
    { file, size }: Pick<Piece, 'file' | 'size'>,
  ): Promise<void> {
    const { ledger, volume } = this.#context
    await ledger.inTurn(() => ledger.save([{ kind: 'upload', file, owner: bearer.owner, size }]))
    const wasHere = await this.#check(file)
    await volume.finish(partialName(partial), file)
    await ledger.save([], [partial])
    if (!wasHere) {
      await volume.remove(damagedName(file))
      await this.#attachments.repaired(bearer, file, size)
    }
    if (!(await this.#attachments.attach(bearer, paths, file)))
      throw skerryError('FILE_FAILED', file, 'it was removed on arrival')
  }

  async #discard(partial: Fact): Promise<void> {
    await this.#context.volume.remove(partialName(partial))
    await this.#context.ledger.save([], [partial])
  }
}

/** Treats a file that the disk can't read as damaged. Other errors, such as those of a database, don't imply damage. */
function asDamage(error: Error & { code?: string }): undefined {
  if (error.code === 'EIO') return undefined
  throw error
}
