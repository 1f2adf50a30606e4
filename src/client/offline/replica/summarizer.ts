import { backoffSpanMs } from '../../../core/backoff.ts'
import { isGlob } from '../../../core/path.ts'
import { patternOf } from '../../../core/query/target.ts'
import type { Platform } from '../../platform.ts'
import { isFull } from '../error.ts'
import { timeSlice } from '../slices.ts'
import { SUMMARY_KEY, type Tables, type Tally } from '../storage/schema.ts'
import type { Storage } from '../storage/storage.ts'
import { Timer } from '../timer.ts'
import { findKinds, linesIn, listBlockKeys, versionOf } from './blocks.ts'
import { readSnapshot, type Snapshot } from './snapshot.ts'
import type { Replaced } from './stored-index.ts'
import {
  addToTallies,
  ALL_ENTRIES,
  deleteTally,
  findGlob,
  isWhole,
  listTallies,
  SECTION_BUCKETS,
  SECTIONS,
} from './summary.ts'

/** The most lists of other tabs and earlier starts that stay in the summary. */
const MAX_EARLIER_LISTS = 16

/** The number of blocks after which a step takes no further section. Reads wait for the step. */
const STEP_BLOCKS = 16

/** The pause before a build. It doubles with each one from scratch, since a tab of an earlier release may void them all. */
const PAUSE_MS = { least: 250, most: 120_000 }

interface SummarizerHost {
  readonly platform: Platform
  /** The kept lists that the token may read; undefined if the app keeps none, and so loads all at its start. */
  readonly targets: ReadonlySet<string> | undefined
  /** Called after each build. */
  built(): void
  failed(error: unknown): void
}

/** Builds the summary in the background. Each step is a transaction, so no save disturbs it, and a later start goes on. */
export class Summarizer {
  /** The tallies as this tab has last seen them; undefined if the storage is to have none. */
  tallies: readonly Tally[] | undefined
  readonly #storage: Storage
  readonly #host: SummarizerHost
  readonly #timer: Timer
  #builds = 0
  #running: Promise<void> | undefined
  #isStopped = false

  constructor(storage: Storage, host: SummarizerHost) {
    this.#storage = storage
    this.#host = host
    this.#timer = new Timer(host.platform)
  }

  /** Schedules the work that these tallies call for. */
  follow(tallies: readonly Tally[] | undefined): void {
    this.tallies = tallies
    if (this.#running || !this.#isDue) return
    const pauseMs = backoffSpanMs(this.#builds, PAUSE_MS.least, PAUSE_MS.most)
    this.#timer.set(pauseMs, () => void this.build())
  }

  /** Makes one attempt to build what is missing now. */
  async build(): Promise<void> {
    // A build that is under way may have begun before the lists have changed.
    while (this.#running) await this.#running
    this.#timer.cancel()
    if (this.#isDue) await (this.#running = this.#run())
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  get #wanted(): string[] {
    const lists = [...(this.#host.targets ?? [])].filter((target) => isGlob(patternOf(target)))
    return [ALL_ENTRIES, ...lists]
  }

  get #isDue(): boolean {
    if (!this.tallies || this.#isStopped || !this.#host.targets) return false
    const whole = new Set(this.tallies.filter(isWhole).map(({ target }) => target))
    return this.#wanted.some((target) => !whole.has(target))
  }

  async #run(): Promise<void> {
    const slice = timeSlice(this.#host.platform)
    if (!this.tallies?.some(isWhole)) this.#builds++
    try {
      let tallies = await this.#change(async (tables, snapshot) => this.#addLists(tables, snapshot))
      while (tallies?.every(isWhole) === false && !this.#isStopped) {
        if (slice.isOver) await slice.next()
        tallies = await this.#change(addSections)
      }
      // A save in between has passed on newer ones, or else the next will.
      this.tallies &&= tallies
    } catch (error) {
      // The summary only speeds up the next start, so it is worth no eviction.
      if (!isFull(error) && !this.#isStopped) this.#host.failed(error)
      this.stop()
    }
    this.#running = undefined
    if (this.#isStopped) return
    this.follow(this.tallies)
    this.#host.built()
  }

  /** Resolves to undefined if the storage has no valid directory. */
  #change(change: (tables: Tables, snapshot: Snapshot) => Promise<readonly Tally[]>) {
    const step = async (tables: Tables) => {
      const snapshot = await readSnapshot(tables)
      if (snapshot === undefined) return undefined
      const tallies = await change(tables, snapshot)
      const describes = snapshot.head.revision!
      if (tallies.length > 0) tables.summary.put({ pattern: SUMMARY_KEY, describes, tallies })
      return tallies
    }
    return this.#storage.changeIfRoom(['copies'], step, true)
  }

  async #addLists(tables: Tables, { head }: Snapshot): Promise<Tally[]> {
    const summary = await tables.summary.get(SUMMARY_KEY)
    const valid = listTallies(summary, head)
    const wanted = this.#wanted
    const tallies = [
      ...wanted.map(
        (target) =>
          valid.find((each) => each.target === target) ?? { target, sections: 0, characters: 0 },
      ),
      ...valid.filter(({ target }) => !wanted.includes(target)).slice(0, MAX_EARLIER_LISTS),
    ]
    for (const tally of summary?.tallies ?? [])
      if (!tallies.includes(tally)) deleteTally(tables, tally)
    return tallies
  }
}

/** Adds the next sections to the tallies that lack them. */
async function addSections(tables: Tables, { head, kept, directory }: Snapshot) {
  const tallies = listTallies(await tables.summary.get(SUMMARY_KEY), head)
  const open = tallies.filter((tally) => !isWhole(tally))
  const kinds = findKinds(open.map(findGlob), kept)
  const keys: string[] = []
  let end = Math.min(SECTIONS, ...open.map(({ sections }) => sections))
  for (; end < SECTIONS && keys.length < STEP_BLOCKS; end++)
    for (let at = 0; at < SECTION_BUCKETS; at++)
      keys.push(...listBlockKeys(directory.blocks, end * SECTION_BUCKETS + at, kinds))
  const rows = await Promise.all(keys.map((key) => tables.blocks.get(key)))
  const added = rows.flatMap(linesIn).map((line): Replaced => [line[0], undefined, versionOf(line)])
  const updated = await addToTallies(tables, tallies, added, (tally, at) => at >= tally.sections)
  return updated.map((tally) => ({ ...tally, sections: Math.max(tally.sections, end) }))
}
