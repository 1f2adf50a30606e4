import type { CancelTimer, Env } from '../../core/env.ts'
import { covers, depthOf } from '../../core/path.ts'
import { Patterns } from '../../core/patterns.ts'
import { restAfter, TURN_MS } from '../../core/time-slice.ts'
import type { Commit, EntryStore } from '../../store/entry-store.ts'
import { type FindFileSize, FolderUse, type Size } from './use.ts'

/** The most folders whose use a server remembers. */
export const MAX_FOLDERS = 10_000

/** The least time between two measurements of one folder. */
const MEASURE_INTERVAL_MS = 60_000

/** The most that a folder may hold, with all below it. Default: no limit. */
export interface FolderLimit {
  readonly entries?: number
  /** The bytes of paths and data, and of the files that the entries refer to. */
  readonly bytes?: number
}

export interface FullFolder {
  readonly path: string
  readonly limit: FolderLimit
  /** The limits that it has reached. */
  readonly reached: readonly (keyof Size)[]
}

export interface FolderLimitParts {
  readonly store: EntryStore
  readonly env: Env
  /** Reports a measurement that has failed. */
  readonly failed: (folder: string, error: unknown) => void
}

interface GlobLimit {
  readonly pattern: string
  readonly limit: FolderLimit
  /** Its place in the option. Of two globs that only overlap, the first applies. */
  readonly order: number
}

interface Folder {
  readonly path: string
  readonly limit: FolderLimit
  /** Until the first measurement has ended, only what is known so far. */
  use: FolderUse
  /** The count of the running measurement. */
  next?: FolderUse | undefined
  /** The time at which the last measurement has ended; Infinity while one is due or runs. */
  measuredAtMs: number
}

/** Knows which folders are full. It measures a folder at its first write, and then follows the commits. */
export class FolderLimits {
  readonly parts: FolderLimitParts
  /** Indexed, since each write to a folder without a limit asks again. */
  readonly #limits = new Patterns<GlobLimit>()
  #findFileSize: FindFileSize = () => undefined
  readonly #depths: readonly number[]
  readonly #folders = new Map<string, Folder>()
  /** The folders that wait for their measurement, in order. */
  readonly #due = new Set<Folder>()
  readonly #unwatch: () => void
  #isMeasuring = false
  #cancelRest: CancelTimer | undefined

  constructor(limits: Readonly<Record<string, FolderLimit>>, parts: FolderLimitParts) {
    this.parts = parts
    for (const [order, [pattern, limit]] of Object.entries(limits).entries())
      this.#limits.add({ pattern, limit, order })
    this.#depths = [...new Set(Object.keys(limits).map(depthOf))]
    this.#unwatch = parts.store.watch((commit) => this.#follow(commit))
  }

  /** The number of folders whose use is remembered. */
  get size(): number {
    return this.#folders.size
  }

  /** True while folders are measured, or wait for that. */
  get isMeasuring(): boolean {
    return this.#isMeasuring
  }

  /** Lists the full ones of the folders that users have written to. */
  listFull(): FullFolder[] {
    return [...this.#folders.values()].flatMap((folder) => this.#judge(folder) ?? [])
  }

  /** Lists the full folders above a path that is about to be written, and has those measured that need it. */
  findFullAbove(path: string): FullFolder[] {
    const found: FullFolder[] = []
    for (const name of this.#listParents(path)) {
      const folder = this.#folders.get(name) ?? this.#track(name)
      if (folder === undefined) continue
      folder.use.countArrivedFiles()
      const full = this.#judge(folder)
      if (full) found.push(full)
      // A count that is too high, as after a commit that a measurement has seen too, must not refuse writes for good.
      const isInDoubt = full !== undefined || folder.use.hasUncountedFiles
      if (isInDoubt && this.parts.env.monotonicMs() - folder.measuredAtMs >= MEASURE_INTERVAL_MS)
        this.#schedule(folder)
    }
    return found
  }

  close(): void {
    this.#unwatch()
    this.#cancelRest?.()
    this.#forgetAll()
  }

  #judge({ path, limit, use }: Folder): FullFolder | undefined {
    const reached = (['entries', 'bytes'] as const).filter(
      (unit) => use[unit] >= (limit[unit] ?? Infinity),
    )
    // The entries of a large delete leave the count only with their tombstones.
    if (reached.length === 0 || this.parts.store.isDeleting(`${path}/**`)) return undefined
    return { path, limit, reached }
  }

  /** Lists the folders above a path at the depths that have limits. */
  #listParents(path: string): string[] {
    const segments = path.split('/')
    return this.#depths
      .filter((depth) => depth < segments.length)
      .map((depth) => segments.slice(0, depth).join('/'))
  }

  /** Begins to count a folder, if it has a limit. That of the narrowest glob applies. */
  #track(path: string): Folder | undefined {
    let narrowest: GlobLimit | undefined
    for (const each of this.#limits.matching(path).sort((a, b) => a.order - b.order))
      if (!narrowest || covers(narrowest.pattern, each.pattern)) narrowest = each
    if (narrowest === undefined) return undefined
    if (this.#folders.size >= MAX_FOLDERS) this.#forgetSmallest()
    const { limit } = narrowest
    const folder = { path, limit, use: this.#createUse(limit), measuredAtMs: Infinity }
    this.#folders.set(path, folder)
    this.#schedule(folder)
    return folder
  }

  /** Has the bytes of folders include their files. The files feature calls it before any write. */
  countFilesBy(findFileSize: FindFileSize): void {
    this.#findFileSize = findFileSize
  }

  get findFileSize(): FindFileSize {
    return this.#findFileSize
  }

  #createUse({ bytes }: FolderLimit): FolderUse {
    return new FolderUse(bytes === undefined ? undefined : this.findFileSize)
  }

  /** Forgets the folders that are cheapest to measure again. So writes to new ones cause no scans of large ones. */
  #forgetSmallest(): void {
    const weigh = (folder: Folder) =>
      folder.use.entries + (folder.next || this.#judge(folder) ? Number.MAX_SAFE_INTEGER : 0)
    const weighed = Array.from(this.#folders.values(), (folder) => ({
      folder,
      weight: weigh(folder),
    }))
    for (const { folder } of weighed
      .sort((a, b) => a.weight - b.weight)
      .slice(0, MAX_FOLDERS / 4)) {
      this.#folders.delete(folder.path)
      this.#due.delete(folder)
    }
  }

  #forgetAll(): void {
    this.#folders.clear()
    this.#due.clear()
  }

  #follow({ changes, rewound }: Commit): void {
    if (rewound) this.#forgetAll()
    if (this.#folders.size === 0) return
    for (const change of changes) {
      for (const name of this.#listParents(change.entry.path)) {
        const folder = this.#folders.get(name)
        folder?.use.follow(change)
        folder?.next?.follow(change)
      }
    }
  }

  #schedule(folder: Folder): void {
    folder.measuredAtMs = Infinity
    this.#due.add(folder)
    if (this.#isMeasuring) return
    this.#isMeasuring = true
    // The caller is within a commit.
    this.#rest(0)
  }

  #rest(delayMs: number): void {
    this.#cancelRest = this.parts.env.setTimer(delayMs, () => void this.#measureSome())
  }

  /** Measures one folder at a time, and rests in between, so that many folders take only a share of the thread. */
  async #measureSome(): Promise<void> {
    const { env, failed } = this.parts
    const beganMs = env.monotonicMs()
    for (const folder of this.#due) {
      this.#due.delete(folder)
      await this.#measure(folder).catch((error: unknown) => {
        if (!this.#isTracked(folder)) return
        failed(folder.path, error)
        // The next write tries again.
        this.#folders.delete(folder.path)
      })
      const workedMs = env.monotonicMs() - beganMs
      if (workedMs >= TURN_MS && this.#due.size > 0) return this.#rest(restAfter(workedMs))
    }
    this.#isMeasuring = false
  }

  async #measure(folder: Folder): Promise<void> {
    const { store, env } = this.parts
    const glob = `${folder.path}/**`
    // A scan would skip the entries of an unfinished delete, and their tombstones would be subtracted all the same.
    if (store.isDeleting(glob)) {
      if (!(await store.settleDeletes()))
        throw new Error('a delete of a glob could not be finished')
      if (this.#isTracked(folder)) this.#due.add(folder)
      return
    }
    const use = this.#createUse(folder.limit)
    folder.next = use
    await store.visit(glob, (entry) => {
      if (!this.#isTracked(folder)) throw new Error('the measurement is no longer needed')
      use.add(entry)
    })
    folder.use = use
    folder.next = undefined
    folder.measuredAtMs = env.monotonicMs()
  }

  #isTracked(folder: Folder): boolean {
    return this.#folders.get(folder.path) === folder
  }
}
