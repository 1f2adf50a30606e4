import { timestampOf } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { filesIn } from '../../core/file.ts'
import type { Decide, Write, Writer } from '../../store/entry-store.ts'
import type { FolderLimits, FullFolder } from './limits.ts'
import { countTextBytes, type Size } from './use.ts'

/** A file that has not arrived may have any size. */
const UNKNOWN_FILE_BYTES = 2 ** 40

/** The most deletes of a batch, and bytes of their entries, that are read to see how much room they make. */
const MAX_READ = { entries: 1000, bytes: 32 * 1024 * 1024 }

const NOTHING: Readonly<Size> = { entries: 0, bytes: 0 }

/** The deletes of one request in a batch. */
interface Deletes {
  readonly writes: readonly Write[]
  /** Their timestamp, if they come from an outbox. */
  readonly madeAt: bigint | undefined
}

/**
 * Refuses a write or a batch that makes a full folder larger. The deletes of a batch make room for its other writes, so
 * that entries can still be moved and replaced.
 */
export class Growth {
  readonly #limits: FolderLimits
  readonly #by: Writer
  readonly #deletes: Deletes[] = []
  /** What the batch adds to each full folder so far. */
  readonly #added = new Map<string, Size>()
  /** The size at which each path is part of those sums, by folder and path. A commit may decide a write twice. */
  readonly #counted = new Map<string, Size>()
  /** The sizes of the files that the batch has met. A moved file has no record at its new path yet. */
  readonly #files = new Map<string, number>()

  constructor(limits: FolderLimits, by: Writer) {
    this.#limits = limits
    this.#by = by
  }

  noteDeletes(writes: readonly Write[], madeAt: bigint | undefined): void {
    this.#deletes.push({ writes, madeAt })
  }

  /** Makes a planned write throw SKERRY_FOLDER_FULL in its commit, if the data that it would store finds no room. */
  guard(write: Write): Write {
    const { path: given } = write
    let path = typeof given === 'string' ? given : ''
    const decide: Decide = (stored, ...state) => {
      const data = write.decide(stored, ...state)
      if (typeof data !== 'string') return data
      for (const folder of this.#limits.findFullAbove(path))
        this.#admitTo(folder, path, data, stored?.data)
      return data
    }
    const notePath: Write['path'] =
      typeof given === 'string' ? given : (...made) => (path = given(...made))
    return { ...write, path: notePath, decide }
  }

  /**
   * Judges the entry of a call, after its effects. It passes if they make room, or an app that deletes by actions
   * could never leave a full folder.
   * @throws SKERRY_FOLDER_FULL
   */
  admitCall(path: string, data: string): void {
    for (const folder of this.#limits.findFullAbove(path)) {
      const { entries, bytes } = this.#sumUp(folder.path)
      if (entries >= 0 && bytes >= 0) this.#admitTo(folder, path, data)
    }
  }

  #admitTo(folder: FullFolder, path: string, data: string, before?: string | null): void {
    const added = this.#sumUp(folder.path)
    const old = this.#measure(path, before, 0)
    const size = this.#measure(path, data, UNKNOWN_FILE_BYTES)
    const key = `${folder.path}\n${path}`
    const counted = this.#counted.get(key) ?? old
    for (const unit of folder.reached)
      if (size[unit] > old[unit] && added[unit] + size[unit] - counted[unit] > 0)
        throw skerryError('FOLDER_FULL', folder.path, `${folder.limit[unit]} ${unit}`)
    added.entries += size.entries - counted.entries
    added.bytes += size.bytes - counted.bytes
    this.#counted.set(key, size)
  }

  /** Returns what the batch adds to a folder so far. All its deletes count, wherever they stand in it. */
  #sumUp(folder: string): Size {
    return this.#added.getOrInsertComputed(folder, () => {
      const added = { ...NOTHING }
      const read = { ...NOTHING }
      for (const { writes, madeAt } of this.#deletes) {
        for (const path of writes.values().map((write) => write.path as string)) {
          const key = `${folder}\n${path}`
          if (!path.startsWith(`${folder}/`) || this.#counted.has(key)) continue
          if (read.entries++ >= MAX_READ.entries || read.bytes >= MAX_READ.bytes) return added
          const stored = this.#limits.parts.store.readNow(path)
          read.bytes += stored?.data?.length ?? 0
          // A later write overrules the delete.
          if (!stored || (madeAt !== undefined && timestampOf(stored) > madeAt)) continue
          added.entries--
          added.bytes -= this.#measure(path, stored.data, 0).bytes
          this.#counted.set(key, NOTHING)
        }
      }
      return added
    })
  }

  /** @param unknownFileBytes the size of a file without a record */
  #measure(path: string, data: string | null | undefined, unknownFileBytes: number): Size {
    if (!data) return NOTHING
    let bytes = countTextBytes(path, data)
    for (const file of filesIn(data)) {
      bytes += this.#files.getOrInsertComputed(
        file,
        () => this.#limits.findFileSize(path, file, this.#by) ?? unknownFileBytes,
      )
    }
    return { entries: 1, bytes }
  }
}
