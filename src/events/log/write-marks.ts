import { type Env, randomId } from '../../core/env.ts'
import { checksumEvent, type ReplicaRow } from '../peers/storage.ts'

/** The least number of recent keys that are remembered. Up to twice as many are, so that they are dropped in bulk. */
export const RECENT_KEYS = 50_000

/**
 * Reports to a polling reader the keys written since its last poll, however old they are. A mark is a position in the
 * order of arrival. That order is kept in memory, from the first poll on, with the checksum of each event.
 */
export class WriteMarks {
  readonly #env: Env
  /** Begins each mark, and tells it from those of before a restart. */
  #prefix: string | undefined
  readonly #rows: ReplicaRow[] = []
  #dropped = 0
  /** The last write that was recorded, since many events share one. */
  #lastWrite: { readonly done: Promise<void>; readonly events: ReplicaRow[] } | undefined

  constructor(env: Env) {
    this.#env = env
  }

  /** Returns a mark for the log's current state. Call this before reading. */
  mark(): string {
    this.#prefix ??= `${randomId(this.#env)}.`
    return `${this.#prefix}${this.#dropped + this.#rows.length}`
  }

  /**
   * Lists the keys whose writes have ended since `mark`, with their checksums; undefined if the mark is unknown or too
   * old. Failed writes are among them.
   */
  listSince(mark: string): ReplicaRow[] | undefined {
    if (this.#prefix === undefined || !mark.startsWith(this.#prefix)) return undefined
    const at = Number(mark.slice(this.#prefix.length)) - this.#dropped
    return at >= 0 ? this.#rows.slice(at) : undefined
  }

  /** Records the write of an event. Call it before anybody else waits for `done`. */
  written(key: string, text: string, done: Promise<void>): void {
    if (this.#lastWrite?.done === done) return void this.#lastWrite.events.push([key, text])
    const events: ReplicaRow[] = [[key, text]]
    this.#lastWrite = { done, events }
    const ended = () => this.#append(events.splice(0))
    done.then(ended, ended)
  }

  #append(events: readonly ReplicaRow[]): void {
    if (this.#prefix === undefined) return
    for (const [key, text] of events) this.#rows.push([key, checksumEvent(text)])
    if (this.#rows.length > 2 * RECENT_KEYS)
      this.#dropped += this.#rows.splice(0, RECENT_KEYS).length
  }
}
