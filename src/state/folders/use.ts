import type { Entry } from '../../core/entry.ts'
import { filesIn } from '../../core/file.ts'
import { utf8Length } from '../../core/text.ts'
import type { Change, Writer } from '../../store/entry-store.ts'

/** The most characters of references that one folder remembers while their files are missing. */
const MAX_AWAITED_CHARACTERS = 4096

/** The most of those references that one write looks up. */
const LOOKUPS_PER_WRITE = 16

export interface Size {
  entries: number
  bytes: number
}

/** Finds the size of a file that is attached to the path, or that the writer has uploaded. */
export type FindFileSize = (path: string, file: string, by?: Writer) => number | undefined

/** Returns the bytes of an entry without its files. */
export function countTextBytes(path: string, data: string | null | undefined): number {
  return data ? utf8Length(path) + utf8Length(data) : 0
}

/** Counts the entries of one folder, and their bytes with those of their files. */
export class FolderUse implements Size {
  entries = 0
  bytes = 0
  /** True if more files were missing than it can remember, so that only a new measurement counts them. */
  hasUncountedFiles = false
  readonly #findFileSize: FindFileSize | undefined
  /** The references whose files have no record yet. A file may arrive later, and at another server. */
  readonly #awaited = new Set<string>()
  #awaitedCharacters = 0

  /** @param findFileSize undefined to count only entries */
  constructor(findFileSize: FindFileSize | undefined) {
    this.#findFileSize = findFileSize
  }

  add(entry: Entry): void {
    this.follow({ entry, before: undefined, after: entry })
  }

  follow({ entry: { path }, before, after, by }: Omit<Change, 'seq' | 'from'>): void {
    this.entries += Number(after !== undefined) - Number(before !== undefined)
    if (this.#findFileSize === undefined) return
    this.bytes += countTextBytes(path, after?.data) - countTextBytes(path, before?.data)
    const removed = new Set(filesIn(before?.data))
    for (const file of filesIn(after?.data))
      if (!removed.delete(file)) this.#addFile(path, file, by)
    for (const file of removed) {
      const wasCounted = !this.#stopAwaiting(nameReference(path, file))
      if (wasCounted) this.bytes -= this.#findFileSize(path, file, by) ?? 0
    }
  }

  /** Looks up the next few of the missing files, and counts those that have arrived. */
  countArrivedFiles(): void {
    for (const reference of this.#awaited.values().take(LOOKUPS_PER_WRITE).toArray()) {
      const [file, path] = reference.split('\n') as [string, string]
      this.#stopAwaiting(reference)
      this.#addFile(path, file)
    }
  }

  #addFile(path: string, file: string, by?: Writer): void {
    const size = this.#findFileSize!(path, file, by)
    if (size !== undefined) this.bytes += size
    else if (this.#awaitedCharacters >= MAX_AWAITED_CHARACTERS) this.hasUncountedFiles = true
    else {
      const reference = nameReference(path, file)
      this.#awaited.add(reference)
      this.#awaitedCharacters += reference.length
    }
  }

  #stopAwaiting(reference: string): boolean {
    const wasAwaited = this.#awaited.delete(reference)
    if (wasAwaited) this.#awaitedCharacters -= reference.length
    return wasAwaited
  }
}

function nameReference(path: string, file: string): string {
  // Joining copies the path, which may be a slice of a whole request.
  return [file, path].join('\n')
}
