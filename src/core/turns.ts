import type { Env } from './env.ts'

/** The time slice after which long work yields. */
export const TURN_MS = 8

/** The number of characters of a long text to process between two chances to yield to the event loop. */
export const STEP_CHARACTERS = 32 * 1024

/** Synchronous work that can pause at each `yield`. Run it by {@link Turns.run} or {@link atOnce}. */
export type Steps<T> = Generator<void, T, void>

/** True if `value` is a generator (pausable work still to be run), rather than a finished result. */
export function isSteps(value: unknown): value is Steps<unknown> {
  return (value as Record<symbol, unknown> | undefined)?.[Symbol.toStringTag] === 'Generator'
}

/** Runs all steps without a pause. */
export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}

/** True if a scan of a long text should pause: its move from offset `from` to `to` has crossed a 32 Ki boundary. */
export function endsStep(from: number, to: number): boolean {
  return (from ^ to) >= STEP_CHARACTERS
}

/** Cuts a text into pieces of about `size`. Keeps surrogate pairs whole, so each piece can be encoded alone. */
export function* piecesOf(text: string, size = STEP_CHARACTERS): Generator<string, void> {
  for (let from = 0, to; from < text.length; from = to) {
    to = from + size + Number(text.codePointAt(from + size - 1)! > 0xffff)
    yield text.slice(from, to)
  }
}

/** Splits long work into time slices, and yields to the event loop between them. */
export class Turns {
  readonly #env: Pick<Env, 'monotonicMs' | 'setTimer' | 'nextSlice'>
  readonly #isUrgent: boolean
  #sinceMs: number

  /** @param isUrgent true for a commit, whose slices go before those of other work */
  constructor(env: Pick<Env, 'monotonicMs' | 'setTimer' | 'nextSlice'>, isUrgent = false) {
    this.#env = env
    this.#isUrgent = isUrgent
    this.#sinceMs = env.monotonicMs()
  }

  /** True once the current time slice is used up. The caller should then await {@link Turns.next}. */
  get isOver(): boolean {
    return this.#env.monotonicMs() - this.#sinceMs >= TURN_MS
  }

  /** Calls `visitor` for each item and awaits its result. Yields to the event loop after each time slice. */
  async each<T>(items: Iterable<T>, visitor: (item: T) => unknown): Promise<void> {
    for (const item of items) {
      const result = visitor(item)
      if (result instanceof Promise) await result
      if (this.isOver) await this.next()
    }
  }

  /** Runs a generator to its end, and yields to the event loop whenever the time slice is used up. */
  async run<T>(steps: Steps<T>): Promise<T> {
    for (;;) {
      const step = steps.next()
      if (this.isOver) await this.next()
      if (step.done) return step.value
    }
  }

  /** Yields, and starts a new time slice. */
  async next(): Promise<void> {
    await (this.#env.nextSlice?.(this.#isUrgent) ??
      new Promise<void>((resolve) => this.#env.setTimer(0, resolve)))
    this.#sinceMs = this.#env.monotonicMs()
  }
}
