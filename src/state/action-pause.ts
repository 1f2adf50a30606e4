import { pack, unpack } from '../core/codec.ts'
import { type Env, NS_PER_MS } from '../core/env.ts'
import { skerryError } from '../core/errors.ts'
import { readMetadata } from '../store/reading.ts'
import { RECORD } from '../store/records.ts'
import type { Store } from '../store/store.ts'

/** Nobody resumes a node without actions. If its app gets some much later, they must not begin paused. */
const MAX_PAUSE_MS = 30 * 86_400_000

type PauseStore = Pick<Store, 'notes' | 'saveNotes' | 'lead'>

/** What has paused the actions: a restore, or the option `pauseActions`. */
export type PauseCause = 'restore' | 'option'

const nowMs = (env: Env) => Number(env.now() / NS_PER_MS)

/** Pauses the actions and transactions of a store that was just restored. */
export function pauseAfterRestore(store: PauseStore, env: Env): Promise<void> {
  return store.saveNotes([{ name: RECORD.actionsPausedAt, value: pack(nowMs(env)) }])
}

/**
 * Refuses actions and transactions after a restore, until an operator resumes them. Before the lost entries are back,
 * a booked seat looks free, and an invoice number unused.
 */
export class ActionPause {
  /** True once a call or a transaction has met the pause. */
  hasRefused = false
  readonly #store: PauseStore
  readonly #env: Env
  readonly #option: boolean | undefined
  /** Whether the store had a pause at the last read; undefined before the first. */
  #isStored: boolean | undefined

  /** @param option the option `pauseActions`, which overrides the store */
  constructor(store: PauseStore, env: Env, option: boolean | undefined) {
    this.#store = store
    this.#env = env
    this.#option = option
  }

  /** False once it is certain that nothing is paused, so that a transaction need not wait for `assertRunning`. */
  get mayBePaused(): boolean {
    // A backup can replace a shared store while its servers run.
    return this.#option ?? (this.#isStored !== false || this.#store.lead !== undefined)
  }

  /** The cause of the pause as last read; undefined if there is none. */
  get cause(): PauseCause | undefined {
    if (this.#option) return 'option'
    return this.#isStored ? 'restore' : undefined
  }

  async refresh(): Promise<void> {
    if (this.#option || !this.mayBePaused) return
    const stored = await readMetadata(this.#store, RECORD.actionsPausedAt)
    const ageMs = stored ? nowMs(this.#env) - (unpack(stored) as number) : Infinity
    // A resume may have overtaken the read.
    this.#isStored = this.mayBePaused && ageMs < MAX_PAUSE_MS
  }

  /** @throws SKERRY_ACTIONS_PAUSED */
  async assertRunning(): Promise<void> {
    await this.refresh()
    if (this.cause === undefined) return
    this.hasRefused = true
    throw skerryError('ACTIONS_PAUSED')
  }

  /** Ends the pause of a restore for good. */
  async resume(): Promise<void> {
    await this.#store.saveNotes([{ name: RECORD.actionsPausedAt }])
    this.#isStored = false
  }
}
