import { type Env, wallMs } from '../../../core/env.ts'
import { messageOf } from '../../../core/errors.ts'
import type { FileCopy } from './catalog.ts'
import { findEarliest } from './earliest.ts'
import type { FileAlias } from './lineage.ts'
import { nameFile } from './names.ts'

/** One at a time would be bound by the bucket's latency. Each takes a few times the size of a part in memory. */
const PARALLEL_FILES = 4

/** The files of a node, by their hashes. */
export interface FileSource {
  list(): AsyncIterable<string> | Iterable<string>
  /** Resolves to undefined if the node has no such file. The stream fails at its end if the file is damaged. */
  open(file: string): Promise<AsyncIterable<Uint8Array> | undefined>
}

interface FileQueueParts {
  readonly env: Env
  readonly source: FileSource
  readonly alias: FileAlias
  readonly signal: AbortSignal
  /** Lists the files that go first. */
  listUrgent(): Iterable<string>
  readonly send: (name: string, bytes: AsyncIterable<Uint8Array>) => Promise<void>
  /** Is called when {@link FileQueue.sinceMs} may have changed. */
  changed(): void
}

/** Sends each file once, and apart from the segments, so that a video holds up no write. */
export class FileQueue {
  /** The cause for each file that could not be read. {@link compare} tries them again. */
  readonly unreadable = new Map<string, string>()
  readonly #parts: FileQueueParts
  /** The aliases that need no sending. Undefined until the bucket has been listed. */
  #stored: Set<string> | undefined
  /** The time since which each file waits. */
  readonly #due = new Map<string, number>()
  /** The same for the files that are under way. */
  readonly #sending = new Map<string, number>()
  #unlistedSinceMs: number | undefined

  /** @param sinceMs the time from which the bucket may lack files */
  constructor(parts: FileQueueParts, sinceMs: number) {
    this.#parts = parts
    this.#unlistedSinceMs = sinceMs
  }

  /** The time since which the bucket lacks a file. */
  get sinceMs(): number | undefined {
    const [next] = this.#due.values()
    return this.#unlistedSinceMs ?? findEarliest(next, ...this.#sending.values())
  }

  get isSending(): boolean {
    return this.#sending.size > 0
  }

  /** True if a file waits for its turn, or is under way. */
  isPending(file: string): boolean {
    return this.#due.has(file) || this.#sending.has(file)
  }

  /** Sends a file, if the node has it and the bucket does not. */
  add(file: string, sinceMs = wallMs(this.#parts.env)): void {
    if (this.#due.has(file) || this.#stored?.has(this.#parts.alias(file))) return
    this.#due.set(file, sinceMs)
    this.#sendNext()
  }

  /**
   * Sends the node's files that the bucket lacks.
   * @returns the aliases of the node's files
   */
  async compare(listCopies: () => Promise<readonly FileCopy[]>): Promise<string[]> {
    const { source, alias } = this.#parts
    const before = new Set(this.#stored)
    const inBucket = new Set((await listCopies()).flatMap((copy) => (copy.parts ? copy.alias : [])))
    const aliases: string[] = []
    const missing: string[] = []
    // Only the node's present files count as stored. One that returns is sent again, since its old copy may expire.
    const stored = new Set<string>()
    for await (const file of source.list()) {
      const name = alias(file)
      aliases.push(name)
      if (inBucket.has(name)) stored.add(name)
      else missing.push(file)
    }
    for (const each of this.#stored ?? []) if (!before.has(each)) stored.add(each)
    this.#stored = stored
    this.unreadable.clear()
    const sinceMs = this.#unlistedSinceMs
    const waiting = [...this.#due]
    this.#due.clear()
    this.#unlistedSinceMs = undefined
    // Keep the queue in the order of age.
    if (sinceMs !== undefined) for (const file of missing) this.add(file, sinceMs)
    for (const [file, waitingMs] of waiting) this.add(file, waitingMs)
    for (const file of missing) this.add(file)
    this.#parts.changed()
    return aliases
  }

  #sendNext(): void {
    if (!this.#stored) return
    this.#sendFirstOf(this.#parts.listUrgent())
    this.#sendFirstOf(this.#due.keys())
  }

  #sendFirstOf(files: Iterable<string>): void {
    for (const file of files) {
      if (this.#sending.size === PARALLEL_FILES) return
      const sinceMs = this.#due.get(file)
      // Its turn comes again, since the running try may have looked for it before it arrived.
      if (sinceMs === undefined || this.#sending.has(file)) continue
      this.#due.delete(file)
      this.#sending.set(file, sinceMs)
      void this.#finish(file)
    }
  }

  async #finish(file: string): Promise<void> {
    const { signal } = this.#parts
    await this.#send(file).catch((error: unknown) => {
      if (!signal.aborted) this.unreadable.set(file, messageOf(error))
    })
    if (signal.aborted) return
    this.#sending.delete(file)
    this.#sendNext()
    this.#parts.changed()
  }

  async #send(file: string): Promise<void> {
    const { source, send } = this.#parts
    const alias = this.#parts.alias(file)
    const bytes = this.#stored!.has(alias) ? undefined : await source.open(file)
    if (bytes === undefined) return
    await send(nameFile(alias, wallMs(this.#parts.env)), bytes)
    this.#stored!.add(alias)
  }
}
