import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { CommitQueue } from '../commit/queue.ts'
import { Damage } from './damage.ts'
import type { Loss, Trouble, TroubleListener } from '../engine.ts'
import type { Group } from '../commit/group.ts'
import type { DiskHealth } from '../disk-health.ts'
import type { StoreEngine } from '../store-engine.ts'

/** Time that a write in flight waits for a failed disk to recover before the caller gets an error. */
const PATIENCE_MS = 2000

/** Tracks the health of a store's disk, and rejects writes while the disk is failing or full. */
export class Disk implements DiskHealth {
  readonly damage: Damage
  readonly #env: Env
  readonly #engine: StoreEngine
  readonly #queue: CommitQueue
  readonly #listeners: TroubleListener[] = []
  #reported: Trouble | undefined
  #cancelPatience: CancelTimer | undefined
  /** True if a commit timed out waiting for the failed disk to recover. That commit's outcome is unknown. */
  #isAbandoned = false
  #onAbandoned: () => void = () => undefined

  /**
   * Watches a storage engine's health.
   * @param repair a callback that refetches damaged or lost data from peers
   */
  constructor(
    env: Env,
    engine: StoreEngine,
    queue: CommitQueue,
    repair: (loss: Loss | undefined) => Promise<void>,
  ) {
    this.#env = env
    this.#engine = engine
    this.#queue = queue
    this.damage = new Damage({ env, engine, held: engine, repair })
    engine.watchTrouble?.((trouble) => this.#changed(trouble))
  }

  get medium(): DiskHealth['medium'] {
    return this.#engine.sharing?.medium
  }

  get unrescued(): string | undefined {
    return this.#engine.sharing?.unrescued
  }

  get risks(): DiskHealth['risks'] {
    return this.#engine.sharing?.risks
  }

  get trouble(): Trouble | undefined {
    return this.#engine.trouble
  }

  get waitedMs(): number {
    return this.#queue.waitedMs
  }

  get pinnedLogBytes(): number | undefined {
    return this.#engine.pinnedLogBytes
  }

  get reopening(): Promise<void> | undefined {
    return this.#engine.reopening
  }

  watch(listener: TroubleListener): void {
    this.#listeners.push(listener)
  }

  /** Lets only deletes through while the disk is full. */
  admit(group: Group): void {
    const { trouble } = this.#engine
    if (trouble?.kind !== 'full') return
    for (const { entry } of group.records.values()) {
      if (entry.data !== null) throw skerryError('STORE_FULL', trouble.why)
    }
  }

  /** Finishes the queued writes, unless the disk goes on failing. */
  async close(): Promise<void> {
    this.damage.close()
    const drained = this.#queue.close()
    const abandoned = new Promise<void>((resolve) => (this.#onAbandoned = resolve))
    if (!this.#isAbandoned) await Promise.race([drained, abandoned])
    this.#cancelPatience?.()
  }

  #changed(trouble: Trouble | undefined): void {
    this.#cancelPatience?.()
    this.#isAbandoned = false
    if (trouble?.kind !== this.#reported?.kind || trouble?.why !== this.#reported?.why) {
      this.#reported = trouble
      for (const listener of this.#listeners) listener(trouble)
    }
    if (trouble?.kind !== 'failed') return this.#queue.accept()
    this.#queue.refuse(trouble.refusal ?? skerryError('STORE_FAILED', trouble.why))
    // The write in flight may or may not be stored. That is known only once the disk works again.
    this.#cancelPatience = this.#env.setTimer(PATIENCE_MS, () => {
      this.#isAbandoned = true
      this.#queue.abandon(skerryError('WRITE_UNSETTLED', trouble.why))
      this.#onAbandoned()
    })
  }
}
