import type { EntryStore } from '../../store/entry-store.ts'
import type { Logger } from '../log.ts'
import { RefusedWrites } from '../sockets/refused.ts'
import { BelowZero } from './below-zero.ts'
import { Overruled } from './overruled.ts'
import { Unshared } from './unshared.ts'

/** Collects data problems for the status: refused, overruled and unshared writes, and negative counts. */
export class Findings {
  readonly refused = new RefusedWrites()
  readonly overruled = new Overruled()
  readonly #unshared: Unshared
  readonly #belowZero: BelowZero
  readonly #unwatch: () => void
  readonly #logger: Logger

  constructor(store: EntryStore, keys: readonly string[], logger: Logger) {
    this.#unshared = new Unshared(store, keys)
    this.#belowZero = new BelowZero(logger)
    this.#unwatch = store.watch((commit) => this.#belowZero.follow(commit))
    this.#logger = logger
  }

  start(): void {
    this.#unshared.start((error: unknown) => {
      this.#logger.warn({ err: error }, 'entries outside of the shared keys were not counted')
    })
  }

  stop(): void {
    this.#unshared.stop()
    this.#unwatch()
  }

  status() {
    return {
      refusedWrites: this.refused.status(),
      overruled: this.overruled.named,
      belowZero: this.#belowZero.named,
      unshared: this.#unshared.status(),
    }
  }
}
