import type { Env } from './env.ts'
import { TimeSlice } from './time-slice.ts'

/** A loop that yields between its items. Unlike an async function, a short one ends before its caller continues. */
export type Job<T = void> = Generator<void, T, void>

/** Runs a job without a pause. */
export function runThrough<T>(job: Job<T>): T {
  for (;;) {
    const step = job.next()
    if (step.done) return step.value
  }
}

/** Runs jobs in order. A job starts at once if none waits, and yields to the event loop after each time slice. */
export class Backlog {
  readonly #env: Env
  readonly #jobs: { job: Job; size: number }[] = []
  #size = 0
  #running: Promise<void> | undefined

  constructor(env: Env) {
    this.#env = env
  }

  /** The size of the jobs behind the running one. */
  get waiting(): number {
    return this.#size - (this.#jobs[0]?.size ?? 0)
  }

  /** Resolves once no job is left; undefined if there is none now. */
  get emptied(): Promise<void> | undefined {
    return this.#jobs.length > 0 ? this.#running : undefined
  }

  /** Queues a job, which must not throw. `size` is the memory that it holds, in characters. */
  add(job: Job, size = 0): void {
    this.#size += size
    if (this.#jobs.push({ job, size }) === 1) this.#running = this.#runAll()
  }

  /** Queues a job, and resolves to its result. */
  run<T>(job: Job<T>): Promise<T> {
    return new Promise((resolve, reject: (error: Error) => void) => {
      function* settle(): Job {
        try {
          resolve(yield* job)
        } catch (error) {
          reject(error as Error)
        }
      }
      this.add(settle())
    })
  }

  async #runAll(): Promise<void> {
    const slice = new TimeSlice(this.#env)
    for (let [first] = this.#jobs; first !== undefined; [first] = this.#jobs) {
      while (first.job.next().done !== true) if (slice.isOver) await slice.next()
      if (this.#jobs.length > 1 && slice.isOver) await slice.next()
      this.#size -= this.#jobs.shift()!.size
    }
  }
}

export function* jobOf(step: () => void): Job {
  yield step()
}
