import { backoffSpanMs } from '../../core/backoff.ts'
import { entryTuple, pack, readEntry, readTuple, unpack } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import { type CancelTimer, type Env, randomId, throwLater } from '../../core/env.ts'
import { messageOf, SkerryError, skerryErrorFrom } from '../../core/errors.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import { RECORD } from '../../store/records.ts'
import type { MetadataRecord, Store, Writer } from '../../store/store.ts'

/** The most entries of an import that are merged in one commit. */
export const PART_ENTRIES = 2000

/** The pause between two checks of a shared store for abandoned imports. */
export const WATCH_MS = 30_000

/** The parts of one request, by the names of their metadata records. */
type Parts = Map<string, readonly Entry[]>

/** An unfinished import. Some or all of its parts are on disk. */
interface Saved {
  readonly parts: Parts
  /** True if the import has its commit record, and so must be finished. */
  readonly isDecided: boolean
  /** The caller, for the listeners of its commits. Unknown after a restart. */
  readonly by?: Writer | undefined
}

/**
 * Merges the requests of imports, all or none. A long request takes several commits, since all writes wait for each.
 * Its parts are first saved as metadata records, so that the node can finish it after a crash or a failure of the disk.
 */
export class Imports {
  readonly #store: Store
  readonly #env: Env
  readonly #timers = new Set<CancelTimer>()
  /** True if other servers use the store too. */
  readonly #isShared: boolean
  #isClosed = false

  constructor(store: Store, env: Env) {
    this.#store = store
    this.#env = env
    this.#isShared = store.lead !== undefined
  }

  /**
   * Recovers after a restart: finishes the imports that have a commit record, and drops the others. On a shared store,
   * starts to watch for abandoned imports instead.
   */
  async resume(): Promise<void> {
    if (this.#isShared) return this.#watch(new Set())
    for (const [id, parts] of await this.#saved()) {
      await this.#settle({ parts, isDecided: parts.has(`${id} 0`) })
    }
  }

  /**
   * Merges the entries of one request, and resolves to the number of changed paths.
   * @throws SKERRY_WRITE_UNSETTLED if the disk failed after the request was decided. The node then finishes it later.
   */
  async merge(entries: readonly Entry[], by: Writer | undefined): Promise<number> {
    // Use one commit on a full disk too, since saved parts would take the space that deletes need.
    if (entries.length <= PART_ENTRIES || !this.#store.available) {
      return (await this.#store.merge(entries, { peer: '', by })).changed
    }
    const id = RECORD.importPart + randomId(this.#env)
    const parts = new Map<string, readonly Entry[]>()
    for (let at = 0; at < entries.length; at += PART_ENTRIES) {
      parts.set(`${id} ${parts.size}`, entries.slice(at, at + PART_ENTRIES))
    }
    try {
      await this.#decide(parts)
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
    for (const cancel of this.#timers) cancel()
  }

  async #saved(): Promise<Map<string, Parts>> {
    const all = new Map<string, Parts>()
    const parts = await this.#store.notes(RECORD.importPart)
    await new TimeSlice(this.#env).each(parts, ({ name, value }) => {
      const id = name.slice(0, name.lastIndexOf(' '))
      const entries = readTuple(unpack(value), 'import').map(readEntry)
      all.getOrInsert(id, new Map()).set(name, entries)
    })
    return all
  }

  /**
   * Finishes the imports of servers that have ended. An import counts as abandoned if two checks in a row find it.
   * @param earlier the imports that the last check found
   */
  #watch(earlier: ReadonlySet<string>): void {
    const check = async (): Promise<ReadonlySet<string>> => {
      const saved = await this.#saved()
      for (const [id, parts] of saved) if (earlier.has(id)) await this.#finish(parts, undefined)
      return new Set(saved.keys())
    }
    const failed = (error: unknown): void => {
      // Skip the report while the store is away or busy, since it says so itself.
      if (!(error instanceof SkerryError && error.status === 503)) this.#report(error)
      this.#watch(earlier)
    }
    this.#later(WATCH_MS, () => void check().then((found) => this.#watch(found), failed))
  }

  /**
   * Saves the parts, with the commit record last. A shared store gets them in one commit, so it has no undecided ones.
   */
  async #decide(parts: Parts): Promise<void> {
    const records: MetadataRecord[] = []
    await new TimeSlice(this.#env).each([...parts].reverse(), async ([name, part]) => {
      records.push({ name, value: pack(part.map(entryTuple)) })
      const isDue = !this.#isShared || records.length === parts.size
      if (isDue) await this.#save(records.splice(0))
    })
  }

  #save(records: readonly MetadataRecord[]): Promise<void> {
    return this.#store.saveNotes(records)
  }

  async #finish(parts: Parts, by: Writer | undefined): Promise<number> {
    let changed = 0
    for (const [name, part] of parts) {
      changed += await this.#mergePart(part, by)
      // Mark the part as merged by emptying it. Merging it again could restore entries that were deleted meanwhile.
      parts.set(name, [])
      await this.#save([{ name, value: pack([]) }])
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
    return this.#save([...parts.keys()].map((name) => ({ name })))
  }

  /** Finishes or drops an import. Reports its first failure, and tries again with growing pauses. */
  async #settle(saved: Saved, failures = 0): Promise<void> {
    const { parts, isDecided, by } = saved
    try {
      await (isDecided ? this.#finish(parts, by) : this.#drop(parts))
    } catch (error) {
      if (failures === 0) this.#report(error)
      this.#retry(saved, failures + 1)
    }
  }

  #report(error: unknown): void {
    // Skip the report after a disk failure, since the store reports that.
    if (!this.#store.available || this.#isClosed) return
    throwLater(this.#env, skerryErrorFrom(error, 'WRITE_UNSETTLED', messageOf(error)))
  }

  #retry(saved: Saved, failures: number): void {
    this.#later(backoffSpanMs(failures), () => void this.#settle(saved, failures))
  }

  #later(delayMs: number, run: () => void): void {
    if (this.#isClosed) return
    const cancel = this.#env.setTimer(delayMs, () => {
      this.#timers.delete(cancel)
      run()
    })
    this.#timers.add(cancel)
  }
}
