import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { CommitQueue } from '../commit/queue.ts'
import { Damage } from './damage.ts'
import type { Loss, Trouble, TroubleListener } from '../engine.ts'
import type { Group } from '../commit/group.ts'
import type { DiskHealth } from '../disk-health.ts'
import type { StoreEngine } from '../store-engine.ts'

/** Time that a write under way waits for the disk to work again before it is answered. */
const PATIENCE_MS = 2000

/** Health of the disk of a store, and the answers of the store while it fails or is full. */
export class Disk implements DiskHealth {
  readonly damage: Damage
  readonly #env: Env
  readonly #engine: StoreEngine
  readonly #queue: CommitQueue
  readonly #listeners: TroubleListener[] = []
  #told: Trouble | undefined
  #cancel: CancelTimer | undefined
  /** Nobody waits for the disk any more, since it goes on failing. */
  #isGivenUp = false
  #gaveUp: () => void = () => undefined

  /** @param mend has peers give back what is damaged or lost */
  constructor(
    env: Env,
    engine: StoreEngine,
    queue: CommitQueue,
    mend: (loss: Loss | undefined) => Promise<void>,
  ) {
    this.#env = env
    this.#engine = engine
    this.#queue = queue
    this.damage = new Damage({ env, engine, held: engine, mend })
    engine.watchTrouble?.((trouble) => this.#changed(trouble))
  }

  get trouble(): Trouble | undefined {
    return this.#engine.trouble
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

  /** Resolves once writes under way are no longer waited for. */
  givenUp(): Promise<void> {
    return new Promise((resolve) => {
      this.#gaveUp = resolve
      if (this.#isGivenUp) resolve()
    })
  }

  close(): void {
    this.#cancel?.()
  }

  #changed(trouble: Trouble | undefined): void {
    this.#cancel?.()
    this.#isGivenUp = false
    // The engine says the same again each time that it finds a full disk still full.
    if (trouble?.kind !== this.#told?.kind || trouble?.why !== this.#told?.why) {
      this.#told = trouble
      for (const listener of this.#listeners) listener(trouble)
    }
    if (trouble?.kind !== 'failed') return this.#queue.accept()
    this.#queue.refuse(skerryError('STORE_FAILED', trouble.why))
    // Its outcome is unknown until the disk is read anew.
    this.#cancel = this.#env.setTimer(PATIENCE_MS, () => {
      this.#isGivenUp = true
      this.#queue.abandon(skerryError('WRITE_UNSETTLED', trouble.why))
      this.#gaveUp()
    })
  }
}
