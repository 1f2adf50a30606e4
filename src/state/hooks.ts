import { Backlog, type Job, jobOf, runThrough } from '../core/backlog.ts'
import type { Env } from '../core/env.ts'
import { messageOf, skerryErrorFrom } from '../core/errors.ts'
import { GateQueue } from '../store/gate-queue.ts'
import type { Gate } from '../store/gate.ts'

const FILTERED_AT_ONCE = 32 * 1024

export interface HookFailure {
  /** The name of the hook that failed, such as `write` or `onChange`. */
  readonly hook: string
  readonly path: string
  readonly error: unknown
}

/** Runs the user's filters and hooks, so that an error in one fails at most its own request. */
export class Hooks {
  readonly report: (failure: HookFailure) => void
  readonly #backlog: Backlog
  readonly #gated: GateQueue | undefined
  /** The notifications that the gate has released. */
  readonly #released: Backlog

  constructor(env: Env, report: (failure: HookFailure) => void, gate?: Gate) {
    this.#gated = gate && new GateQueue(gate)
    this.#released = new Backlog(env)
    this.#backlog = new Backlog(env)
    this.report = report
  }

  /**
   * Runs a user's filter over entries: at once for little data, otherwise in turn with other such jobs, since a parsed
   * value takes several times the memory of its text.
   * @param characters the size of the data
   */
  run<T>(characters: number, job: Job<T>): T | Promise<T> {
    if (characters < FILTERED_AT_ONCE) return runThrough(job)
    return this.#backlog.run(job)
  }

  /**
   * Runs a synchronous hook that can refuse a request.
   * @throws SKERRY_FILTER_REFUSED if it throws
   */
  call<T>(hook: string, path: string, run: () => T): T {
    try {
      const answer = run()
      if (answer instanceof Promise) {
        answer.catch(() => undefined)
        throw new TypeError('it returned a promise, but must be synchronous')
      }
      return answer
    } catch (error) {
      throw this.#refusal(hook, path, error)
    }
  }

  /**
   * Runs and awaits a user's asynchronous hook. An error from the hook refuses the request.
   * @throws SKERRY_FILTER_REFUSED
   */
  async callAsync(hook: string, path: string, run: () => unknown): Promise<void> {
    try {
      await run()
    } catch (error) {
      throw this.#refusal(hook, path, error)
    }
  }

  /** Runs a hook that can't refuse anything, such as `onChange`. Its errors are only logged. It may tell others, so it waits at the gate. */
  notify(hook: string, path: string, run: () => unknown): void {
    if (!this.#gated?.isHolding && !this.#released.emptied) return this.#notifyNow(hook, path, run)
    this.#gated!.hold(0, () => this.#released.add(jobOf(() => this.#notifyNow(hook, path, run))))
  }

  #notifyNow(hook: string, path: string, run: () => unknown): void {
    try {
      const answer = run()
      if (answer instanceof Promise) {
        answer.catch((error: unknown) => this.report({ hook, path, error }))
      }
    } catch (error) {
      this.report({ hook, path, error })
    }
  }

  #refusal(hook: string, path: string, error: unknown): Error {
    this.report({ hook, path, error })
    return skerryErrorFrom(error, 'FILTER_REFUSED', hook, path, messageOf(error))
  }
}
