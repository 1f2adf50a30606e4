import { skerryError } from '../core/errors.ts'
import type { TimeBudget } from './http/budget.ts'
import type { Logger } from './log.ts'

const PHASES = ['stopping', 'drained', 'stopped'] as const

/**
 * - `stopping`: new requests are refused, and all else still works
 * - `drained`: requests in flight are answered; state, subscribers and links still work
 * - `stopped`: the store is closed
 */
export type ClosePhase = (typeof PHASES)[number]

/** The time that a stop waits for the hooks of one phase. */
const PHASE_MS = 2000

/** A program's own steps in the stop of its node. A hook that fails or hangs does not keep the node from stopping. */
export class CloseHooks {
  readonly #hooks: { readonly phase: ClosePhase; readonly hook: () => unknown }[] = []

  add(phase: ClosePhase, hook: () => unknown): void {
    if (!PHASES.includes(phase)) {
      throw skerryError('OPTION_INVALID', 'phase', phase, `use one of ${PHASES.join(', ')}`)
    }
    this.#hooks.push({ phase, hook })
  }

  /** Runs the hooks of a phase in the order in which they were added. */
  run(phase: ClosePhase, budget: TimeBudget, logger: Logger): Promise<void> {
    const inTurn = async (): Promise<void> => {
      for (const { hook } of this.#hooks.filter((one) => one.phase === phase)) {
        try {
          await hook()
        } catch (error) {
          logger.error({ err: error, phase }, 'a hook of the stop failed')
        }
      }
    }
    return budget.within(PHASE_MS, inTurn())
  }
}
