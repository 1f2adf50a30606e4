import { pack, unpack } from '../core/codec.ts'
import { type Env, wallMs } from '../core/env.ts'
import { skerryError } from '../core/errors.ts'
import type { LostRun } from '../store/decisions.ts'
import { RECORD } from '../store/records.ts'
import type { Store } from '../store/store.ts'
import { type DecisionStore, LostDecisions } from './lost-decisions.ts'

/** Nobody resumes a node without actions. If its app gets some much later, they must not begin paused. */
const MAX_RESTORE_PAUSE_MS = 30 * 86_400_000

type PauseStore = DecisionStore & Pick<Store, 'saveNotes' | 'lead'>

/** What has paused the actions: a restore, the proof of lost decisions, or the option `pauseActions`. */
export type PauseCause = 'restore' | 'loss' | 'option'

/** Pauses the actions and transactions of a store that was just restored. */
export function pauseAfterRestore(store: PauseStore, env: Env): Promise<void> {
  return store.saveNotes([{ name: RECORD.actionsPausedAt, value: pack(wallMs(env)) }])
}

/**
 * Refuses actions and transactions after a loss, until an operator resumes them. Before the lost entries are back, a
 * booked seat looks free, and an invoice number unused.
 */
export class ActionPause {
  readonly losses: LostDecisions
  /** True once a call or a transaction has met the pause. */
  hasRefused = false
  /** The lost runs that wait for a resume, as last read. */
  lostRuns: readonly LostRun[] = []
  readonly #store: PauseStore
  readonly #env: Env
  readonly #option: boolean | undefined
  /** The time of the restore, while that pauses the node. */
  #restoredMs: number | undefined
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
    if (this.#restoredMs !== undefined) return 'restore'
    return this.lostRuns.length > 0 || this.losses.hasUnsaved ? 'loss' : undefined
  }

  refresh(): void {
    const stored = this.#store.noteNow(RECORD.actionsPausedAt)
    const restoredMs = stored ? (unpack(stored) as number) : -Infinity
    this.#restoredMs =
      wallMs(this.#env) - restoredMs < MAX_RESTORE_PAUSE_MS ? restoredMs : undefined
    this.lostRuns = this.losses.listOpen()
    this.#readAt = this.losses.revision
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
    throw skerryError('ACTIONS_PAUSED')
  }

  /**
   * Ends the pause for the restore and the lost runs that were last read.
   * @param isForced true to give those runs up, so that late devices don't pause the node again
   */
  async resume(isForced: boolean): Promise<void> {
    const ended = [{ name: RECORD.actionsPausedAt }, { name: RECORD.newStoreUntil }]
    const lostUntil = { name: RECORD.lostUntil, value: pack(this.#findEndOfLoss()) }
    await this.losses.settle(this.lostRuns, isForced, [...ended, lostUntil])
    this.refresh()
  }

  /** Returns the time up to which the loss that has caused this pause may have taken decisions. */
  #findEndOfLoss(): number {
    const now = wallMs(this.#env)
    // The clock of the machine that has restored may be ahead.
    if (this.#restoredMs !== undefined) return Math.min(this.#restoredMs, now)
    const stored = this.#store.noteNow(RECORD.lostUntil)
    const lastMs = stored ? (unpack(stored) as number) : 0
    // A late witness of the last loss pauses the node again.
    return this.lostRuns.every(({ atMs }) => atMs <= lastMs) ? lastMs : now
  }
}
