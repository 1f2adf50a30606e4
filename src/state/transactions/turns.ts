import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'

/** The time after its start for which a transaction may wait for its turn, and run again. */
export const MAX_TRANSACTION_MS = 10_000

/**
 * The queues of the transactions that contend for a path or glob. The first of a queue has the turn. Each pattern has
 * its own queue, so that a slow function delays only those that read the same.
 */
export type Queues = Map<string, (() => void)[]>

/** The place of one transaction in those queues. It has at most one, so that no two wait for each other. */
export class Turn {
  readonly #queues: Queues
  readonly #env: Env
  readonly #endMs: number
  #place: { readonly pattern: string; readonly granted: Promise<void>; leave(): void } | undefined

  constructor(queues: Queues, env: Env) {
    this.#queues = queues
    this.#env = env
    this.#endMs = env.monotonicMs() + MAX_TRANSACTION_MS
  }

  /**
   * Joins the queue of a pattern that is about to be read, if it has one. Otherwise new transactions could overtake the
   * waiting ones for ever.
   * @returns the wait, if there is one
   */
  beforeRead(pattern: string): Promise<void> | undefined {
    if (this.#place === undefined && this.#queues.has(pattern) && this.leftMs > 0)
      this.#join(pattern)
    return this.#place?.granted
  }

  /**
   * Waits for the turn to run again.
   * @param stale the patterns whose reads went stale
   * @throws SKERRY_TRANSACTION_BUSY
   */
  async afterConflict(stale: readonly string[]): Promise<void> {
    if (this.leftMs <= 0) throw busy(stale[0]!)
    if (this.#place === undefined || !stale.includes(this.#place.pattern)) {
      this.end()
      this.#join(stale[0]!)
    }
    await this.#place!.granted
  }

  end(): void {
    this.#place?.leave()
    this.#place = undefined
  }

  get leftMs(): number {
    return this.#endMs - this.#env.monotonicMs()
  }

  #join(pattern: string): void {
    const queue = this.#queues.getOrInsert(pattern, [])
    const { promise: granted, resolve: grant, reject: giveUp } = Promise.withResolvers<void>()
    // The timer also ends the turn of a function that hangs.
    const cancel = this.#env.setTimer(this.leftMs, () => {
      giveUp(busy(pattern))
      this.end()
    })
    const leave = (): void => {
      cancel()
      queue.splice(queue.indexOf(grant), 1)
      if (queue.length === 0) this.#queues.delete(pattern)
      queue[0]?.()
    }
    this.#place = { pattern, granted, leave }
    if (queue.push(grant) === 1) grant()
  }
}

function busy(pattern: string): Error {
  return skerryError('TRANSACTION_BUSY', pattern, MAX_TRANSACTION_MS / 1000)
}
