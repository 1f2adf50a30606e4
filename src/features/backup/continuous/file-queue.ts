import { type Env, NS_PER_MS } from '../../../core/env.ts'
import { messageOf } from '../../../core/errors.ts'
import type { FileCopy } from './catalog.ts'
import type { FileAlias } from './lineage.ts'
import { nameFile } from './names.ts'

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
  #current: { readonly file: string; readonly sinceMs: number } | undefined
  #unlistedSinceMs: number | undefined

  /** @param sinceMs the time from which the bucket may lack files */
  constructor(parts: FileQueueParts, sinceMs: number) {
    this.#parts = parts
    this.#unlistedSinceMs = sinceMs
  }

  /** The time since which the bucket lacks a file. */
  get sinceMs(): number | undefined {
    return this.#unlistedSinceMs ?? this.#current?.sinceMs ?? this.#due.values().next().value
  }

  get isSending(): boolean {
    return this.#current !== undefined
  }

  /** Sends a file, if the node has it and the bucket does not. */
  add(file: string, sinceMs = this.#nowMs): void {
    if (this.#due.has(file) || this.#stored?.has(this.#parts.alias(file))) return
    this.#due.set(file, sinceMs)
    if (this.#stored && !this.#current) void this.#sendAll()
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

  get #nowMs(): number {
    return Number(this.#parts.env.now() / NS_PER_MS)
  }

  async #sendAll(): Promise<void> {
    for (const [file, sinceMs] of this.#due) {
      this.#due.delete(file)
      this.#current = { file, sinceMs }
      try {
        await this.#send(file)
      } catch (error) {
        if (this.#parts.signal.aborted) return
        this.unreadable.set(file, messageOf(error))
      }
    }
    this.#current = undefined
    this.#parts.changed()
  }

  async #send(file: string): Promise<void> {
    const { source, send } = this.#parts
    const alias = this.#parts.alias(file)
    const bytes = this.#stored!.has(alias) ? undefined : await source.open(file)
    if (bytes === undefined) return
    await send(nameFile(alias, this.#nowMs), bytes)
    this.#stored!.add(alias)
  }
}
