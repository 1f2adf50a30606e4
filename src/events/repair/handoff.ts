import { type Env, wallMs } from '../../core/env.ts'
import type { Hint, Hints } from './hints.ts'
import { isConflict, isExpired, isLeaving } from '../peers/attempt.ts'
import { sleep } from '../../core/sleep.ts'

export interface HandoffHost {
  readonly env: Env
  readonly hints: Hints
  readonly hintWindowMs: number
  readonly hintsPerSecond: number
  deliver(target: string, hint: Hint): Promise<void>
  delivered(target: string, keys: readonly string[]): Promise<void>
  expired(target: string, hint: Hint): Promise<void>
  /** Called if the target node will never take the event, with the reason. */
  refused(target: string, hint: Hint, why: string): Promise<void>
  isClosed(): boolean
}

/** Number of hints delivered per batch. The rate limit is applied between batches. */
const PAGE = 64

/**
 * Performs hinted handoff: delivers missed writes (hints) to peers that have returned, in pages and at a limited rate.
 * After a crash, at most one page is sent twice, which is harmless.
 *
 * Modelled on Cassandra's HintsDispatcher.
 */
export class Handoff {
  readonly #host: HandoffHost
  readonly #running = new Map<string, Promise<number>>()

  constructor(host: HandoffHost) {
    this.#host = host
  }

  /**
   * Delivers the hints for `target`, stopping after a failure.
   * @returns the number of hints delivered
   */
  run(target: string): Promise<number> {
    const running = this.#running.get(target)
    if (running) return running
    const started = this.#drain(target).finally(() => this.#running.delete(target))
    this.#running.set(target, started)
    return started
  }

  isRunning(target: string): boolean {
    return this.#running.has(target)
  }

  /** Resolves once no handoff is running. */
  async settled(): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running.values())
  }

  async #drain(target: string): Promise<number> {
    const { hints, env, hintsPerSecond } = this.#host
    let taken = 0
    let after: string | undefined
    while (!this.#host.isClosed()) {
      const page = await hints.page(target, after, PAGE)
      const last = page.at(-1)
      if (!last) break
      const { keys, failed } = await this.#deliver(target, page)
      taken += keys.length
      if (keys.length > 0) {
        await hints.remove(target, keys)
        await this.#host.delivered(target, keys)
      }
      if (failed || (page.length < PAGE && hints.countFor(target) === 0)) break
      after = last.key
      await sleep(env, (page.length * 1_000) / hintsPerSecond)
    }
    return taken
  }

  async #deliver(target: string, page: readonly Hint[]) {
    const nowMs = wallMs(this.#host.env)
    const keys: string[] = []
    let failed = false
    await Promise.all(
      page.map(async (hint) => {
        if (nowMs - hint.sinceMs > this.#host.hintWindowMs) {
          await this.#host.expired(target, hint)
          return
        }
        try {
          await this.#host.deliver(target, hint)
          keys.push(hint.key)
        } catch (error) {
          if (isConflict(error)) await this.#host.refused(target, hint, 'holds another event')
          else if (isLeaving(error)) await this.#host.refused(target, hint, 'is leaving')
          else if (isExpired(error)) await this.#host.hints.remove(target, [hint.key])
          else failed = true
        }
      }),
    )
    return { keys, failed }
  }
}
