import type { Env } from './env.ts'

/** The time slice after which long work yields. */
const TURN_MS = 8

/** Yields to the event loop during long work. */
export class Turns {
  readonly #env: Pick<Env, 'monotonicMs' | 'setTimer'>
  #sinceMs: number

  constructor(env: Pick<Env, 'monotonicMs' | 'setTimer'>) {
    this.#env = env
    this.#sinceMs = env.monotonicMs()
  }

  /** True if the work has gone on for long enough: time to await {@link Turns.next}. */
  get isOver(): boolean {
    return this.#env.monotonicMs() - this.#sinceMs >= TURN_MS
  }

  /** Visits all items, in as many turns as that takes. */
  async each<T>(items: Iterable<T>, visitor: (item: T) => unknown): Promise<void> {
    for (const item of items) {
      visitor(item)
      if (this.isOver) await this.next()
    }
  }

  /** Yields, and starts a new time slice. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#env.setTimer(0, () => {
        this.#sinceMs = this.#env.monotonicMs()
        resolve()
      })
    })
  }
}
