import { type Env, randomId } from '../../core/env.ts'

/** The least number of recent keys that are remembered. Up to twice as many are, so that they are dropped in bulk. */
export const RECENT_KEYS = 50_000

/**
 * Reports to a polling reader the keys written since its last poll, however old they are. A mark is a position in the
 * order of arrival. That order is kept in memory, from the first poll on.
 */
export class WriteMarks {
  readonly #env: Env
  /** Begins each mark, and tells it from those of before a restart. */
  #prefix: string | undefined
  readonly #keys: string[] = []
  #dropped = 0
  /** The last write that was recorded, since many events share one. */
  #lastWrite: { readonly done: Promise<void>; readonly keys: string[] } | undefined

  constructor(env: Env) {
    this.#env = env
  }

  /** Returns a mark for the log's current state. Call this before reading. */
  mark(): string {
    this.#prefix ??= `${randomId(this.#env)}.`
    return `${this.#prefix}${this.#dropped + this.#keys.length}`
  }

  /** Lists the keys whose writes have ended since `mark`; undefined if the mark is unknown or too old. */
  keysSince(mark: string): string[] | undefined {
    if (this.#prefix === undefined || !mark.startsWith(this.#prefix)) return undefined
    const at = Number(mark.slice(this.#prefix.length)) - this.#dropped
    return at >= 0 ? this.#keys.slice(at) : undefined
  }

  /** Records the write of an event. Call it before anybody else waits for `done`. */
  written(key: string, done: Promise<void>): void {
    if (this.#lastWrite?.done === done) return void this.#lastWrite.keys.push(key)
    const { keys } = (this.#lastWrite = { done, keys: [key] })
    const ended = () => this.#append(keys)
    done.then(ended, ended)
  }

  #append(keys: readonly string[]): void {
    if (this.#prefix === undefined) return
    this.#keys.push(...keys)
    if (this.#keys.length > 2 * RECENT_KEYS)
      this.#dropped += this.#keys.splice(0, RECENT_KEYS).length
  }
}
