import { sizeOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { type Steps, Turns } from '../../core/turns.ts'
import type { Change } from '../../store/entry-store.ts'

/** The weight from which a job waits for a time slice of its own, so that it does not lengthen its commit. */
export const HEAVY = 128 * 1024

/** The fixed cost of one change, in characters. */
export const CHANGE_WEIGHT = 200

/** Runs jobs in order. A light job starts synchronously. All yield to the event loop after each time slice. */
export class Backlog {
  /** The total size of the data that unfinished jobs must process, in characters. */
  weight = 0
  readonly #env: Env
  readonly #jobs: { steps: Iterable<unknown>; weight: number }[] = []

  constructor(env: Env) {
    this.#env = env
  }

  /** The weight of the jobs behind the running one. */
  get waiting(): number {
    return this.weight - (this.#jobs[0]?.weight ?? 0)
  }

  /** Queues a job. Its `steps` must not throw; `weight` is the size of its data in characters. */
  add(steps: Iterable<unknown>, weight: number): void {
    this.weight += weight
    if (this.#jobs.push({ steps, weight }) === 1) void this.#run()
  }

  /** Queues a generator behind the jobs already waiting, and resolves to the generator's return value. */
  run<T>(steps: Steps<T>, weight = 0): Promise<T> {
    return new Promise((resolve, reject: (error: Error) => void) => {
      function* job(): Steps<void> {
        try {
          resolve(yield* steps)
        } catch (error) {
          reject(error as Error)
        }
      }
      this.add(job(), weight)
    })
  }

  async #run(): Promise<void> {
    if (this.weight >= HEAVY) await this.#env.nextSlice?.(false)
    const turns = new Turns(this.#env)
    for (let [job] = this.#jobs; job !== undefined; [job] = this.#jobs) {
      const steps = job.steps[Symbol.iterator]()
      while (steps.next().done !== true) if (turns.isOver) await turns.next()
      if (this.#jobs.length > 1 && turns.isOver) await turns.next()
      this.weight -= this.#jobs.shift()!.weight
    }
  }
}

/** Sums the sizes of a commit's new entries and of the entries that they replace, in characters. */
export function weightOf(changes: readonly Change[]): number {
  let weight = CHANGE_WEIGHT * changes.length
  for (const { entry, before } of changes) weight += sizeOf(entry) + (before ? sizeOf(before) : 0)
  return weight
}

export function* stepOf(step: () => void): Steps<void> {
  yield step()
}
