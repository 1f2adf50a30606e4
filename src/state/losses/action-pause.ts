import { pack, unpack } from '../../core/codec.ts'
import { type Env, wallMs } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { Decision, LostRun } from '../../store/decisions.ts'
import type { GateMode } from '../../store/gate.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import { type DecisionStore, LostDecisions } from './lost-decisions.ts'

/** Nobody resumes a node without actions. If its app gets some much later, they must not begin paused. */
const MAX_RESTORE_PAUSE_MS = 30 * 86_400_000

/** The most by which a clock is set back in an ordinary correction. */
const MAX_CLOCK_STEP_MS = 60_000

type PauseStore = DecisionStore & Pick<Store, 'saveNotes' | 'lead'>

/**
 * What has paused the actions: a restore, the proof of lost decisions, or the option `pauseActions`. A restored node that
 * will reopen by itself waits for its `bucket`, and then for a `device`.
 */
export type PauseCause = 'restore' | 'loss' | 'option' | 'bucket' | 'device'

/** The end of a continuous backup whose node has waited for its bucket. */
export interface RestoredEnd {
  /** The last run in the bucket, and the number of its segments. */
  readonly run: string
  readonly segments: number
  readonly wait: GateMode
}

/** True for a pause that ends without an operator. */
export function isReopening(cause: PauseCause | undefined): boolean {
  return cause === 'bucket' || cause === 'device'
}

/** Pauses the actions and transactions of a store that was just restored. */
export function pauseAfterRestore(store: PauseStore, env: Env): Promise<void> {
  return store.saveNotes([{ name: RECORD.actionsPausedAt, value: pack(wallMs(env)) }])
}

/**
 * Refuses actions and transactions after a loss, until they are resumed. Before the lost entries are back, a
 * booked seat looks free, and an invoice number unused.
 */
export class ActionPause {
  readonly losses: LostDecisions
  /** True once a call or a transaction has met the pause. */
  hasRefused = false
  /** The lost runs that wait for a resume, as last read. */
  lostRuns: readonly LostRun[] = []
  /** The lost runs that witnesses have shown only after the resume, as last read. They pause nothing. */
  lateRuns: readonly LostRun[] = []
  readonly #store: PauseStore
  readonly #env: Env
  readonly #option: boolean | undefined
  /** The time of the restore, while that pauses the node. */
  #restoredMs: number | undefined
  #awaitsBucket = false
  #awaitsDevice = false
  /** True once this process has heard a device of the last run, or has waited long enough. */
  #hasWaitedForDevice = false
  /** The revision of the losses at the last read; undefined before the first. */
  #readAt: number | undefined

  /** @param option the option `pauseActions`, which overrides the store */
  constructor(store: PauseStore, env: Env, option: boolean | undefined) {
    this.losses = new LostDecisions(store)
    this.#store = store
    this.#env = env
    this.#option = option
  }

  /** The cause of the pause as last read; undefined if there is none. */
  get cause(): PauseCause | undefined {
    if (this.#option !== undefined) return this.#option ? 'option' : undefined
    const isRestored = this.#restoredMs !== undefined
    if (isRestored && !this.#awaitsBucket) return 'restore'
    if (this.lostRuns.length > 0 || this.losses.listUnsaved().some((one) => !this.#isLate(one)))
      return 'loss'
    if (isRestored) return 'bucket'
    return this.#awaitsDevice && !this.#hasWaitedForDevice ? 'device' : undefined
  }

  refresh(): void {
    const nowMs = wallMs(this.#env)
    const restoredMs = this.#readTime(RECORD.actionsPausedAt) ?? -Infinity
    this.#restoredMs = nowMs - restoredMs < MAX_RESTORE_PAUSE_MS ? restoredMs : undefined
    this.#awaitsBucket =
      this.#restoredMs !== undefined && this.#store.noteNow(RECORD.restoredEnd) !== undefined
    this.#awaitsDevice = this.#store.noteNow(RECORD.awaitsDevice) !== undefined
    const open = this.losses.listOpen()
    this.lostRuns = open.filter((run) => !this.#isLate(run))
    this.lateRuns = open.filter((run) => this.#isLate(run))
    this.#readAt = this.losses.revision
  }

  endWaitForDevice(): void {
    this.#hasWaitedForDevice = true
  }

  refreshIfStale(): void {
    // Other servers of a shared store change its records too.
    const isCurrent = this.#readAt === this.losses.revision && this.#store.lead === undefined
    if (!isCurrent || this.#restoredMs !== undefined) this.refresh()
  }

  /** @throws SKERRY_ACTIONS_PAUSED */
  assertRunning(): void {
    this.refreshIfStale()
    if (this.cause === undefined) return
    this.hasRefused = true
    throw skerryError('ACTIONS_PAUSED', isReopening(this.cause))
  }

  /** Ends the pause for good, and accepts the lost runs that were last read. */
  async resume(): Promise<void> {
    const ended = [
      RECORD.actionsPausedAt,
      RECORD.restoredEnd,
      RECORD.awaitsDevice,
      RECORD.newStoreUntil,
    ]
    const nowMs = wallMs(this.#env)
    // The clock of the machine that has restored may be ahead.
    const lostUntilMs = Math.min(this.#restoredMs ?? nowMs, nowMs)
    await this.losses.settle(
      [...this.lostRuns, ...this.lateRuns],
      [
        ...ended.map((name) => ({ name })),
        { name: RECORD.lostUntil, value: pack(lostUntilMs) },
        { name: RECORD.resumedAt, value: pack(nowMs) },
      ],
    )
    this.refresh()
  }

  /** Ends the report of the late runs that were last read. */
  async acceptLateRuns(): Promise<void> {
    await this.losses.settle(this.lateRuns, [])
    this.refresh()
  }

  /** True for a decision from before the last resume. */
  #isLate({ atMs }: Decision): boolean {
    // A resume by 0.9.0 has stored only the end of its loss.
    const resumedMs = this.#readTime(RECORD.resumedAt) ?? this.#readTime(RECORD.lostUntil) ?? 0
    // A clock that was ahead at the resume must not hide the next loss.
    return atMs <= resumedMs && resumedMs <= wallMs(this.#env) + MAX_CLOCK_STEP_MS
  }

  #readTime(name: string): number | undefined {
    const stored = this.#store.noteNow(name)
    return stored && (unpack(stored) as number)
  }
}
