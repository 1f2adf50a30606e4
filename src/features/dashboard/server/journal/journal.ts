import { type Env, randomId, wallMs } from '../../../../core/env.ts'
import { type FleetStatus, overviewOf } from '../../../status/overview.ts'
import { PeriodicTask } from '../../../../core/periodic-task.ts'
import type { Inspector } from '../inspector.ts'
import type { Store } from '../../../../store/store.ts'
import type { Conflict } from '../../../../sync/options.ts'
import type { Logger } from '../../../../server/log.ts'
import { ConflictLog } from './conflicts.ts'
import { Incidents } from './incidents.ts'
import { Samples } from './samples.ts'

export const SURVEY_INTERVAL_MS = 5000

/** Interval between saves of an idle journal. After a crash, the last save serves as the estimated crash time. */
export const SAVE_INTERVAL_MS = 300_000

export interface JournalOptions {
  readonly store: Store
  readonly env: Env
  readonly logger: Logger
  readonly inspector: Inspector
  readonly status: () => FleetStatus & {
    /** True if this server runs replication and writes the journal. Only one of the servers sharing a store does so. */
    readonly leads: boolean
    readonly events?: { readonly puts: { readonly acknowledged: number } }
  }
}

/** Records the outages, metrics and write conflicts of all nodes, as seen by this node, and saves them in its store. */
export class Journal {
  readonly incidents: Incidents
  readonly samples: Samples
  readonly conflicts: ConflictLog
  readonly #options: JournalOptions
  readonly #task: PeriodicTask
  #unwatch: () => void = () => undefined
  #loading: Promise<unknown> | undefined
  #isRecording = false
  #isFailing = false
  /** False if the disk refused writes at the last survey. */
  #isWritable = true
  /** The time of the next save, by the monotonic clock; undefined until the nodes' status was first polled. */
  #saveDueMs: number | undefined
  /** The time at which the conflicts of other servers are next read, so that they expire even if nobody looks. */
  #reloadDueMs = 0

  constructor(options: JournalOptions) {
    const { store, env, inspector } = options
    this.#options = options
    this.incidents = new Incidents(store)
    this.samples = new Samples(store, store.nodeId)
    this.conflicts = new ConflictLog(store, inspector, store.lead && randomId(env))
    this.#task = new PeriodicTask(env, SURVEY_INTERVAL_MS, () => this.#step(false))
    inspector.history.onClear(async (pattern) => {
      await this.refresh()
      this.conflicts.drop(pattern)
      await this.conflicts.save()
    })
  }

  get nowMs(): number {
    return wallMs(this.#options.env)
  }

  start(): void {
    this.#unwatch = this.#options.store.watch((commit) => this.samples.count(commit))
    void this.#task.wake()
  }

  /** Records a clean shutdown. Call it before peer connections close, so that no peer is recorded as unreachable. */
  async stop(): Promise<void> {
    this.#unwatch()
    await this.#task.stop()
    if (this.#isRecording || this.conflicts.hasUnsaved) await this.#step(true)
  }

  noteConflict(conflict: Conflict): void {
    this.conflicts.note(conflict, this.nowMs)
    if (!this.#isRecording) void this.#task.wake()
  }

  /** @param reloads false to leave out the conflicts that other servers of a shared store have saved meanwhile */
  async refresh(reloads = true): Promise<void> {
    if (!this.#isRecording) await this.#load()
    else if (reloads && this.#options.store.lead) await this.conflicts.load()
    const status = this.#options.status()
    const { nowMs } = this
    if (status.leads && !this.#isRecording) this.incidents.begin(status.id, nowMs)
    this.#isRecording = status.leads
    this.#isWritable = (status.disk ?? 'ok') === 'ok'
    if (!status.leads) return
    const overview = overviewOf(status)
    this.incidents.observe(overview)
    this.samples.observe(overview, status.events?.puts.acknowledged ?? 0)
    this.conflicts.dropOld(nowMs)
  }

  #load(): Promise<unknown> {
    const logs = [this.incidents, this.samples, this.conflicts]
    this.#loading ??= Promise.all(logs.map((log) => log.load())).finally(() => {
      this.#loading = undefined
    })
    return this.#loading
  }

  async #step(isLast: boolean): Promise<void> {
    const { env, status, logger } = this.#options
    try {
      const isReloadDue = env.monotonicMs() >= this.#reloadDueMs
      if (isReloadDue) this.#reloadDueMs = env.monotonicMs() + SAVE_INTERVAL_MS
      if (this.#isRecording || status().leads) await this.refresh(isReloadDue)
      // Devices deliver to any server, so each saves its own conflicts.
      if (!this.#isRecording) await this.conflicts.save()
      // The first save waits for the second overview, since a starting node has more urgent writes.
      else if (this.#saveDueMs === undefined && !isLast) this.#saveDueMs = env.monotonicMs()
      else await this.#saveIfDue(isLast)
      this.#isFailing = false
    } catch (error) {
      if (!this.#isFailing) logger.warn({ err: error }, 'the journal was not brought up to date')
      this.#isFailing = true
    }
  }

  async #saveIfDue(isLast: boolean): Promise<void> {
    const { env } = this.#options
    const hasNews = this.incidents.hasUnsaved || this.conflicts.hasUnsaved
    if (!isLast && !hasNews && env.monotonicMs() < this.#saveDueMs!) return
    // Leaves the last space of a full disk for deletes.
    if (!this.#isWritable) return
    await Promise.all([this.incidents.save(isLast), this.samples.save(), this.conflicts.save()])
    this.#saveDueMs = env.monotonicMs() + SAVE_INTERVAL_MS
  }
}
