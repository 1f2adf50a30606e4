import type { Env } from '../../core/env.ts'
import { type Steps, Turns } from '../../core/turns.ts'

interface Job {
  /** Each iteration runs one step of the job. */
  readonly steps: Iterable<unknown>
  readonly weight: number
}

/** Runs jobs in order. A job starts synchronously, and yields to the event loop after each time slice. */
export class Backlog {
  /** The weight of all unfinished jobs. */
  weight = 0
  readonly #env: Env
  readonly #jobs: Job[] = []

  constructor(env: Env) {
    this.#env = env
  }

  /** @param steps must not throw */
  add(steps: Iterable<unknown>, weight: number): void {
    this.weight += weight
    if (this.#jobs.push({ steps, weight }) === 1) void this.#run()
  }

  /** Runs steps after the jobs so far, and resolves to their result. */
  run<T>(steps: Steps<T>): Promise<T> {
    return new Promise((resolve, reject: (error: Error) => void) => {
      function* job(): Steps<void> {
        try {
          resolve(yield* steps)
        } catch (error) {
          reject(error as Error)
        }
      }
      this.add(job(), 0)
    })
  }

  async #run(): Promise<void> {
    const turns = new Turns(this.#env)
    for (let [job] = this.#jobs; job !== undefined; [job] = this.#jobs) {
      const steps = job.steps[Symbol.iterator]()
      while (steps.next().done !== true) if (turns.isOver) await turns.next()
      this.weight -= this.#jobs.shift()!.weight
    }
  }
}

/** A job of one step. */
export function* stepOf(step: () => void): Steps<void> {
  yield step()
}
