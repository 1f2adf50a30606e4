import { Deferred } from '../../core/deferred.ts'
import type { CancelTimer, Env } from '../../core/env.ts'
import { serial } from '../../core/serial.ts'
import { type ActionPause, isReopening, type RestoredEnd } from '../../state/losses/action-pause.ts'
import type { Ancestry } from '../../store/epochs/ancestry.ts'
import { encodeRecord, readRecord } from '../../store/metadata.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import { type Logger, warnOperator } from '../log.ts'

/** The longest wait for a device. Only that can show that the lost node had gone on without its bucket. */
const FIRST_DEVICE_MS = 30_000

export interface KnownDevices {
  read(): Promise<{ readonly devices: readonly unknown[] }>
  markAllSeen(): void
}

interface ReopeningParts {
  readonly store: Store
  readonly env: Env
  readonly logger: Logger
  readonly pause: ActionPause
  readonly ancestry: Ancestry
  readonly devices: () => KnownDevices
  readonly failed: (error: unknown) => void
}

/** Ends the pause of a restored node that has lost no decision of which anybody was told. `README.md` has the rules. */
export class Reopening {
  readonly #parts: ReopeningParts
  readonly #inOrder = serial()
  /** Resolves once the node has reopened, stays paused, or has listened for as long as it waits for a device. */
  readonly #decided = new Deferred<void>()
  #hasWaited = false
  #cancelTimer: CancelTimer | undefined

  constructor(parts: ReopeningParts) {
    this.#parts = parts
  }

  /** Defined until the backup has called {@link confirm} or {@link refuse}, or an operator has resumed. */
  get end(): RestoredEnd | undefined {
    return readRecord<RestoredEnd>(this.#parts.store, RECORD.restoredEnd)
  }

  /** Call it once the node listens. */
  start(): void {
    const { env, pause } = this.#parts
    if (!isReopening(pause.cause)) return
    this.#cancelTimer = env.setTimer(FIRST_DEVICE_MS, () => {
      this.#endWait()
      this.#decided.resolve()
    })
  }

  stop(): void {
    this.#cancelTimer?.()
    this.#decided.resolve()
  }

  /** Ends the pause of the restore, since the bucket still ends where that did. */
  confirm(): Promise<void> {
    const { store, logger, ancestry, devices } = this.#parts
    return this.#inOrder(async () => {
      const { end } = this
      if (end === undefined) return
      const awaitsDevice = (await devices().read()).devices.length > 0 && !this.#hasWaited
      await ancestry.markReopened([
        { name: RECORD.actionsPausedAt },
        { name: RECORD.restoredEnd },
        awaitsDevice ? encodeRecord(RECORD.awaitsDevice, true) : { name: RECORD.awaitsDevice },
      ])
      if (end.wait === 'all') devices().markAllSeen()
      logger.info({ node: store.nodeId }, 'the restore has all decisions, so the node reopens')
      this.#refresh()
    })
  }

  /** Leaves the end of the pause to the operator. */
  refuse(why: string): Promise<void> {
    const { store, logger } = this.#parts
    return this.#inOrder(async () => {
      if (this.end === undefined) return
      await store.saveNotes([{ name: RECORD.restoredEnd }])
      warnOperator(logger, {}, `actions and transactions stay paused after the restore: ${why}`)
      this.#refresh()
    })
  }

  /** Call it once the node has heard the decisions that a device has seen in these runs of the store. */
  hearDevice(runs: readonly string[]): void {
    const { pause, ancestry } = this.#parts
    // A device that was away during the last run has seen none of its decisions.
    if (!this.#hasWaited && isReopening(pause.cause) && runs.some((run) => ancestry.isLastRun(run)))
      this.#endWait()
    this.#endHolding()
  }

  /** Lets a device's call wait for the reopening. A refusal would have it back off for longer than that takes. */
  async awaitDecision(): Promise<void> {
    if (isReopening(this.#parts.pause.cause)) await this.#decided.promise
  }

  #endWait(): void {
    const { store, pause, failed } = this.#parts
    this.#hasWaited = true
    pause.endWaitForDevice()
    // Without the removal, the next start merely waits again.
    this.#inOrder(() => store.saveNotes([{ name: RECORD.awaitsDevice }])).catch(failed)
  }

  #refresh(): void {
    this.#parts.pause.refresh()
    this.#endHolding()
  }

  #endHolding(): void {
    if (!isReopening(this.#parts.pause.cause)) this.#decided.resolve()
  }
}
