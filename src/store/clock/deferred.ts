import { readEntry, unpack } from '../../core/codec.ts'
import { type Entry, timestampOf } from '../../core/entry.ts'
import { type CancelTimer, type Env, nsToMs } from '../../core/env.ts'
import type { HybridClock } from '../../core/hlc.ts'
import type { Group } from '../commit/group.ts'
import { allOf } from '../engine.ts'
import { KIND, recordsAt } from '../layout.ts'
import type { StoreEngine } from '../store-engine.ts'
import type { StoredVersion } from '../stored-version.ts'
import { MAX_OVERRULED } from '../store.ts'

/** The longest wait before checking again for future-dated versions that are due. The wall clock may jump meanwhile. */
const MAX_WAIT_MS = 3_600_000

const RETRY_MS = 1000

/** The list of overwritten future-dated versions is trimmed to its limit after this many additions. */
const TRIM_AFTER = 1000

const RELEASE_BATCH = 1000

/** Runs a request in the next group commit. */
type Submit = <T>(run: (group: Group) => T) => Promise<T>

type Reader = Pick<StoreEngine, 'scan' | 'walk'>

/** Tracks versions that are hidden because their timestamps are in the future, and makes each visible when due. */
export class DeferredVersions {
  readonly #env: Env
  readonly #engine: Reader
  readonly #clock: HybridClock
  readonly #submit: Submit
  #listed = 0
  #soonest: bigint | undefined
  #cancel: CancelTimer | undefined
  #closed = false

  constructor(env: Env, engine: Reader, clock: HybridClock, submit: Submit) {
    this.#env = env
    this.#engine = engine
    this.#clock = clock
    this.#submit = submit
  }

  /** Schedules the future-dated versions of a finished commit to become visible when their time comes. */
  follow(group: Group): void {
    this.#listed += group.kept(KIND.overruled).length
    // If trimming fails, it is retried when the list has grown again, or at the next start.
    if (this.#listed >= TRIM_AFTER) this.trim().catch(() => undefined)
    this.schedule(group.records.values())
  }

  schedule(records: Iterable<StoredVersion>): void {
    for (const { entry, visibleEntry } of records) {
      if (visibleEntry !== undefined) this.#expect(timestampOf(entry))
    }
  }

  /** Resets the timer for the next future-dated version, after the clock was corrected. */
  recheck(): void {
    if (this.#soonest !== undefined) this.#wait(this.#soonest)
  }

  /** Makes future-dated versions visible once their time has come, and sets a timer for the next such version. */
  async review(): Promise<void> {
    // The walk may miss versions deferred from now on; follow() schedules those.
    this.#soonest = undefined
    const paths: string[] = []
    let next: bigint | undefined
    for (const { entry } of await allOf(this.#engine.walk({ by: 'due', limit: RELEASE_BATCH }))) {
      const timestamp = timestampOf(entry)
      if (!this.#clock.isAhead(timestamp)) paths.push(entry.path)
      else next ??= timestamp
    }
    if (this.#closed) return
    if (paths.length > 0) {
      await this.#submit((group) => paths.forEach((path) => group.release(path)))
      // Look again: more may be due, or some of these stayed hidden because the clock was put back.
      return this.review()
    }
    if (next !== undefined) this.#expect(next)
  }

  /** The paths of hidden, future-dated versions, soonest due first. */
  async list(limit: number): Promise<string[]> {
    return (await allOf(this.#engine.walk({ by: 'due', limit }))).map(({ entry }) => entry.path)
  }

  /** Future-dated versions that were overwritten before becoming visible, oldest first. */
  async overruled(limit: number): Promise<Entry[]> {
    const items = await recordsAt(this.#engine, KIND.overruled, limit)
    return items.map(([, value]) => readEntry(unpack(value)))
  }

  async trim(): Promise<void> {
    this.#listed = 0
    const old = (await recordsAt(this.#engine, KIND.overruled)).slice(0, -MAX_OVERRULED)
    if (old.length === 0 || this.#closed) return
    await this.#submit((group) => old.forEach(([key]) => group.keep({ key })))
  }

  close(): void {
    this.#closed = true
    this.#cancel?.()
  }

  #expect(timestamp: bigint): void {
    if (this.#soonest === undefined || timestamp < this.#soonest) this.#wait(timestamp)
  }

  #wait(timestamp: bigint): void {
    this.#soonest = timestamp
    const ms = nsToMs(timestamp - this.#clock.horizon()) + 1
    this.#reviewIn(Math.min(Math.max(ms, 0), MAX_WAIT_MS))
  }

  #reviewIn(delayMs: number): void {
    if (this.#closed) return
    this.#cancel?.()
    this.#cancel = this.#env.setTimer(delayMs, () => {
      this.review().catch(() => {
        // Some version is overdue, so no later one may replace the timer of the retry.
        this.#soonest = 0n
        this.#reviewIn(RETRY_MS)
      })
    })
  }
}
