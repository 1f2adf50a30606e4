import type { Env } from '../core/env.ts'
import { messageOf, skerryErrorFrom } from '../core/errors.ts'
import { serial } from '../core/serial.ts'
import { atOnce, STEP_CHARACTERS, type Steps, Turns } from '../core/turns.ts'

export interface HookFailure {
  /** The name of the hook that failed, such as `write` or `onChange`. */
  readonly hook: string
  readonly path: string
  readonly error: unknown
}

/** Runs the user's filters and hooks, so that an error in one fails at most its own request. */
export class Hooks {
  readonly report: (failure: HookFailure) => void
  readonly #env: Env
  readonly #inOrder = serial()

  constructor(env: Env, report: (failure: HookFailure) => void) {
    this.#env = env
    this.report = report
  }

  /**
   * Runs the `steps` of a user's filter: at once for little data, otherwise in time slices. Large data is filtered one
   * value at a time, since a parsed value takes several times the memory of its text.
   * @param characters the size of the data
   */
  run<T>(characters: number, steps: Steps<T>): T | Promise<T> {
    if (characters < STEP_CHARACTERS) return atOnce(steps)
    return this.#inOrder(() => new Turns(this.#env).run(steps))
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
        throw new TypeError('it returned a promise, and must answer at once')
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

  /**
   * Runs `steps`, which process the result of a user-defined hook. If they throw, the request is refused.
   * @throws SKERRY_FILTER_REFUSED
   */
  *guard<T>(hook: string, path: string, steps: Steps<T>): Steps<T> {
    try {
      return yield* steps
    } catch (error) {
      throw this.#refusal(hook, path, error)
    }
  }

  /** Runs a hook that can't refuse anything, such as `onChange`. Its errors are only logged. */
  notify(hook: string, path: string, run: () => unknown): void {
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
