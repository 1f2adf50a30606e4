import { skerryError } from '../core/errors.ts'
import type { TimeBudget } from './http/budget.ts'
import type { Logger } from './log.ts'

const PHASES = ['stopping', 'drained', 'stopped'] as const

/**
 * The phases of a node's shutdown, in order. `stopping`: new requests are refused, and all else still works. `drained`:
 * requests in flight have been answered; data access, subscriptions and replication still work. `stopped`: the store is
 * closed.
 */
export type ClosePhase = (typeof PHASES)[number]

/** The longest time that a shutdown waits for one hook. */
const HOOK_MS = 2000

interface CloseHook {
  readonly phase: ClosePhase
  readonly run: () => unknown
  /** The name of the feature that added this hook; undefined if the program added the hook with `onClose`. */
  readonly feature: string | undefined
}

/** The shutdown hooks of a node. In each phase, application hooks run in order, then feature hooks in reverse. */
export class CloseHooks {
  readonly #hooks: CloseHook[] = []

  add(phase: ClosePhase, run: () => unknown, feature?: string): void {
    if (!PHASES.includes(phase)) {
      throw skerryError('OPTION_INVALID', 'phase', phase, `use one of ${PHASES.join(', ')}`)
    }
    const firstOfFeatures = this.#hooks.filter((hook) => hook.feature === undefined).length
    this.#hooks.splice(firstOfFeatures, 0, { phase, run, feature })
  }

  /** Runs a phase's shutdown hooks. Continues if a hook fails or hangs, since the store must still be closed. */
  async run(phase: ClosePhase, budget: TimeBudget, logger: Logger): Promise<void> {
    for (const { run, feature } of this.#hooks.filter((hook) => hook.phase === phase)) {
      try {
        await budget.within(HOOK_MS, Promise.resolve(run()))
      } catch (error) {
        logger.error({ err: error, phase, feature }, 'a shutdown hook failed')
      }
    }
  }
}
