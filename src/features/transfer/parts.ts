import { backoffSpanMs } from '../../core/backoff.ts'
import { entryTuple, pack, readEntry, readTuple, unpack } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import { type CancelTimer, type Env, randomId, throwLater } from '../../core/env.ts'
import { messageOf, SkerryError, skerryErrorFrom } from '../../core/errors.ts'
import { Turns } from '../../core/turns.ts'
import type { Store, Writer } from '../../store/store.ts'

/** The most entries of an import that are merged in one commit. */
export const PART_ENTRIES = 2000

/** The name prefix of saved parts: `import <id> <number>`. Part 0 is saved last, and serves as the commit record. */
const NOTE = 'import '

/** The parts of one request, by the names of their notes. */
type Parts = Map<string, readonly Entry[]>

/** An unfinished import. Some or all of its parts are on disk. */
interface Saved {
  readonly parts: Parts
  /** True if it has its commit record, and so must be finished. */
  readonly isDecided: boolean
  /** The caller, for the listeners of its commits. Unknown after a restart. */
  readonly by?: Writer | undefined
}

/**
 * Merges the requests of imports, all or none. A long request takes several commits, since all writes wait for each.
 * Its parts are first saved as notes, so that the node can finish it after a crash or a failure of the disk.
 */
export class Imports {
  readonly #store: Store
  readonly #env: Env
  readonly #retries = new Set<CancelTimer>()
  #isClosed = false

  constructor(store: Store, env: Env) {
    this.#store = store
    this.#env = env
  }

  /** Recovers after a restart: finishes the imports that have a commit record, and drops the others. */
  async resume(): Promise<void> {
    // Servers that share a store write no such notes.
    if (!this.#store.keepsOrder) return
    const all = new Map<string, Parts>()
    for (const { name, value } of await this.#store.notes(NOTE)) {
      const id = name.slice(0, name.lastIndexOf(' '))
      const entries = readTuple(unpack(value), 'import').map(readEntry)
      all.set(id, (all.get(id) ?? new Map<string, readonly Entry[]>()).set(name, entries))
    }
    for (const [id, parts] of all) await this.#settle({ parts, isDecided: parts.has(`${id} 0`) })
  }

  /**
   * Merges the entries of one request, and resolves to the number of changed paths.
   * @throws SKERRY_WRITE_UNSETTLED if the disk failed after the request was decided. The node then finishes it later.
   */
  async merge(entries: readonly Entry[], by: Writer | undefined): Promise<number> {
    // Use one commit on a full disk too, since saved parts would take the space that deletes need.
    if (entries.length <= PART_ENTRIES || !this.#store.keepsOrder || !this.#store.available) {
      return (await this.#store.merge(entries, { peer: '', by })).changed
    }
    const id = NOTE + randomId(this.#env)
    const parts = new Map<string, readonly Entry[]>()
    for (let at = 0; at < entries.length; at += PART_ENTRIES) {
      parts.set(`${id} ${parts.size}`, entries.slice(at, at + PART_ENTRIES))
    }
    try {
      await new Turns(this.#env).each([...parts].reverse(), ([name, part]) =>
        this.#store.saveNotes([{ name, value: pack(part.map(entryTuple)) }]),
      )
    } catch (error) {
      void this.#settle({ parts, isDecided: false })
      throw error
    }
    return this.#finish(parts, by).catch((error: unknown) => {
      this.#retry({ parts, isDecided: true, by }, 0)
      throw skerryErrorFrom(error, 'WRITE_UNSETTLED', messageOf(error))
    })
  }

  close(): void {
    this.#isClosed = true
    for (const cancel of this.#retries) cancel()
  }

  async #finish(parts: Parts, by: Writer | undefined): Promise<number> {
    let changed = 0
    for (const [name, part] of parts) {
      changed += await this.#mergePart(part, by)
      // Mark the part as merged by emptying it. Merging it again could restore entries that were deleted meanwhile.
      parts.set(name, [])
      await this.#store.saveNotes([{ name, value: pack([]) }])
    }
    await this.#drop(parts)
    return changed
  }

  /** Merges a part, in halves if it replaces more than one commit may read. */
  async #mergePart(part: readonly Entry[], by: Writer | undefined): Promise<number> {
    try {
      return (await this.#store.merge(part, { peer: '', by })).changed
    } catch (error) {
      const isTooHeavy = error instanceof SkerryError && error.code === 'SKERRY_WRITE_TOO_HEAVY'
      if (!isTooHeavy || part.length === 1) throw error
      const first = await this.#mergePart(part.slice(0, part.length >> 1), by)
      return first + (await this.#mergePart(part.slice(part.length >> 1), by))
    }
  }

  #drop(parts: Parts): Promise<void> {
    return this.#store.saveNotes([...parts.keys()].map((name) => ({ name })))
  }

  /** Finishes or drops an import. Reports its first failure, and tries again with growing pauses. */
  async #settle(saved: Saved, failures = 0): Promise<void> {
    const { parts, isDecided, by } = saved
    try {
      await (isDecided ? this.#finish(parts, by) : this.#drop(parts))
    } catch (error) {
      // Skip the report after a disk failure, since the store reports that.
      const isNews = failures === 0 && this.#store.available !== false && !this.#isClosed
      if (isNews) throwLater(this.#env, skerryErrorFrom(error, 'WRITE_UNSETTLED', messageOf(error)))
      this.#retry(saved, failures + 1)
    }
  }

  #retry(saved: Saved, failures: number): void {
    if (this.#isClosed) return
    const cancel = this.#env.setTimer(backoffSpanMs(failures), () => {
      this.#retries.delete(cancel)
      void this.#settle(saved, failures)
    })
    this.#retries.add(cancel)
  }
}
