import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { FunctionRun } from '../transactions/function-run.ts'
import { FunctionTimeout } from '../transactions/transactions.ts'
import { MAX_TRANSACTION_MS } from '../transactions/turns.ts'

/** The time for an offline call while its action is taken to hang, and how long a time-out has that effect. */
const BRIEF_MS = 500
const HUNG_MS = 300_000

interface LimitedCall {
  /** The glob of the action. */
  readonly pattern: string
  readonly user: string | undefined
  readonly isOffline: boolean
  readonly run: FunctionRun
}

/** Limits the time of actions. A call holds its outbox, so a service that hangs must not get 10 s at each retry. */
export class TimeLimits {
  readonly #env: Env
  /** The time of the last full time-out by action and user, oldest first. */
  readonly #timeouts = new Map<string, number>()

  constructor(env: Env) {
    this.#env = env
  }

  /** @throws FunctionTimeout; SKERRY_FUNCTIONS_BUSY if most of the time went to other functions; and what `work` throws */
  async limit<T>(
    { pattern, user, isOffline, run }: LimitedCall,
    work: () => Promise<T>,
  ): Promise<T> {
    this.#forgetOld()
    const key = JSON.stringify([pattern, user])
    const isBrief = isOffline && this.#timeouts.has(key)
    const ms = isBrief ? BRIEF_MS : MAX_TRANSACTION_MS
    const result = await new Promise<T>((resolve, reject) => {
      const cancel = this.#env.setTimer(ms, () => {
        if (run.waitedMs > ms / 2) return reject(skerryError('FUNCTIONS_BUSY'))
        if (!isBrief) this.#noteTimeout(key)
        const since = isBrief ? ', which it gets for five minutes after a time-out' : ''
        reject(new FunctionTimeout(`its function did not finish within ${ms / 1000} s${since}`))
      })
      work().then(resolve, reject).finally(cancel)
    })
    this.#timeouts.delete(key)
    return result
  }

  #noteTimeout(key: string): void {
    this.#timeouts.delete(key)
    this.#timeouts.set(key, this.#env.monotonicMs())
  }

  #forgetOld(): void {
    for (const [key, atMs] of this.#timeouts) {
      if (this.#env.monotonicMs() - atMs < HUNG_MS) return
      this.#timeouts.delete(key)
    }
  }
}
