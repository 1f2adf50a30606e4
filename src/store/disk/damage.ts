import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { EVERYTHING } from '../../core/path.ts'
import { restAfter } from '../../core/time-slice.ts'
import type { Engine, Loss } from '../engine.ts'
import type { StoredVersion } from '../stored-version.ts'
import { versionKey, pathOfVersionKey, prefixRange } from '../layout.ts'
import type { DamageHealth } from '../disk-health.ts'
import type { MergeSource } from '../store.ts'
import type { StoreEngine } from '../store-engine.ts'

/** Delay for collecting reports of damaged records, so that they are repaired together. */
const GATHER_MS = 100

const RETRY_MS = 5000

/** Delay from startup to the background scan for disk corruption, so that early requests are not slowed. */
const SCRUB_AFTER_MS = 1000

/** The records that the scan for corruption reads at a time. It holds no snapshot in between. */
const SCRUB_RECORDS = 250

const MAX_REMEMBERED = 10_000

export interface DamageParts {
  readonly env: Env
  readonly engine: Engine
  /** Read access to the database's entry records. Absent if the database is an event log, which has no entries. */
  readonly held?: Pick<StoreEngine, 'held' | 'walk'>
  /**
   * Fetches damaged or lost data from peers.
   * @param loss describes acknowledged writes that the disk has lost, if any
   */
  repair(loss: Loss | undefined): Promise<void>
}

/** Tracks corrupt and lost records on disk. A record with a bad checksum is treated as missing and refetched. */
export class Damage implements DamageHealth {
  readonly #parts: DamageParts
  readonly #keys = new Set<string>()
  readonly #listeners: (() => void)[] = []
  /** Lost writes that peers have not yet been asked to resend. */
  #loss: Loss | undefined
  #lost: string | undefined
  #cancelRepair: CancelTimer | undefined
  #cancelScrub: CancelTimer | undefined
  #isClosed = false

  constructor(parts: DamageParts) {
    this.#parts = parts
    parts.engine.watchDamage?.((key) => this.#found(key))
  }

  /** Starts watching for lost writes. If the engine found some at startup, begins their repair before resolving. */
  async open(): Promise<void> {
    this.watchLoss()
    if (this.#loss !== undefined) await this.#repair()
  }

  /** Listens for lost writes reported by the storage engine, and schedules a background repair for each report. */
  watchLoss(): void {
    this.#parts.engine.watchLoss?.((loss) => {
      this.#loss = loss
      this.#lost = loss.why
      this.#repairIn(GATHER_MS)
    })
  }

  get lost(): string | undefined {
    return this.#lost
  }

  get count(): number {
    return this.#keys.size
  }

  list(limit: number): string[] {
    return [...this.#keys].slice(0, limit).map((key) => pathOfVersionKey(key) ?? key)
  }

  get keys(): readonly string[] {
    return [...this.#keys]
  }

  paths(): string[] {
    return [...this.#keys].flatMap((key) => pathOfVersionKey(key) ?? [])
  }

  watch(listener: () => void): void {
    this.#listeners.push(listener)
    if (this.count > 0 || this.#lost !== undefined) listener()
  }

  /**
   * Distinguishes a corrupt record from a missing one. `stored` is the result of reading `path`.
   * @throws SKERRY_ENTRY_DAMAGED if the read found nothing and the record is known to be corrupt
   */
  assertWhole(path: string, stored: StoredVersion | undefined): void {
    if (stored === undefined && this.has(path)) throw skerryError('ENTRY_DAMAGED', path)
  }

  has(path: string): boolean {
    return this.#keys.size > 0 && this.#keys.has(versionKey(path))
  }

  /** Lets a merge restore entries that are corrupt here. They look missing, and so would be suspected as deleted. */
  expecting(source: MergeSource): MergeSource {
    const { doubted, deleted } = source
    if (this.#keys.size === 0 || (doubted ?? deleted) === undefined) return source
    const whole = (paths: ReadonlySet<string> = new Set()): Set<string> =>
      new Set([...paths].filter((path) => !this.has(path)))
    return { ...source, doubted: whole(doubted), deleted: whole(deleted) }
  }

  /** Removes these paths from the list of damaged records, since they have been overwritten. */
  replaced(paths: Iterable<string>): void {
    if (this.#keys.size === 0) return
    for (const path of paths) this.#keys.delete(versionKey(path))
  }

  forget(): void {
    this.#keys.clear()
  }

  /** Schedules a single background scan of all records, to find corruption in those that nobody reads. */
  scrubLater(): void {
    if (this.#parts.engine.watchDamage === undefined || !this.#parts.engine.durable) return
    this.#cancelScrub = this.#parts.env.setTimer(SCRUB_AFTER_MS, () => {
      // Ordinary reads report a disk failure, so the scrub need not.
      this.#scrub().catch(() => undefined)
    })
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRepair?.()
    this.#cancelScrub?.()
  }

  #found(key: string): void {
    if (this.#keys.has(key) || this.#keys.size >= MAX_REMEMBERED) return
    this.#keys.add(key)
    this.#repairIn(GATHER_MS)
  }

  /** Reads every record, which makes the engine verify checksums and report damage. */
  async #scrub(): Promise<void> {
    const { engine, held } = this.#parts
    const limit = SCRUB_RECORDS
    await this.#scrubPages(
      (after) => held?.walk({ by: 'path', pattern: EVERYTHING, after, limit }) ?? [],
      ({ entry }) => entry.path,
    )
    await this.#scrubPages(
      (after) => engine.scan({ ...prefixRange(''), from: after ? `${after}\0` : '', limit }),
      ([key]) => key,
    )
  }

  /** Reads page after page, and leaves most of the time to callers. */
  async #scrubPages<Item>(
    pageAfter: (key?: string) => AsyncIterable<readonly Item[]> | never[],
    keyOf: (item: Item) => string,
  ): Promise<void> {
    const { env } = this.#parts
    for (let last: string | undefined; ;) {
      const fromMs = env.monotonicMs()
      let count = 0
      for await (const items of pageAfter(last)) {
        if (this.#isClosed || items.length === 0) return
        count += items.length
        last = keyOf(items.at(-1)!)
      }
      if (count < SCRUB_RECORDS || this.#isClosed) return
      await new Promise<void>((resume) => {
        this.#cancelScrub = env.setTimer(restAfter(env.monotonicMs() - fromMs), resume)
      })
    }
  }

  #isWhole(key: string): boolean {
    const { engine, held } = this.#parts
    const path = held && pathOfVersionKey(key)
    return (path === undefined ? engine.get(key) : held!.held(path)) !== undefined
  }

  #repairIn(delayMs: number): void {
    if (this.#isClosed) return
    this.#cancelRepair?.()
    this.#cancelRepair = this.#parts.env.setTimer(delayMs, () => {
      this.#repair().catch(() => this.#repairIn(RETRY_MS))
    })
  }

  async #repair(): Promise<void> {
    this.#cancelRepair?.()
    for (const listener of this.#listeners) listener()
    const loss = this.#loss
    await this.#parts.repair(loss)
    for (const key of this.#keys) if (this.#isWhole(key)) this.#keys.delete(key)
    await loss?.settle()
    if (this.#loss === loss) this.#loss = undefined
  }
}
