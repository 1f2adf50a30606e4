import { keyTimeMs } from '../events/log/key.ts'
import { Progress } from './progress.ts'

const PROGRESS_FORMAT = '{bar} {percentage} % | {events} events | {duration_formatted}'

/** A progress bar for a pass over the event log. Estimates the progress from the times in the event keys. */
export class EventProgress {
  readonly #progress: Progress
  readonly #endMs: number
  #startMs: number | undefined

  /** @param label the text in front of the bar */
  constructor({ from, to }: { readonly from?: string; readonly to?: string }, label = '') {
    this.#progress = new Progress(label + PROGRESS_FORMAT, 100, { events: 0 })
    this.#startMs = from === undefined ? undefined : keyTimeMs(from)
    this.#endMs = (to === undefined ? undefined : keyTimeMs(to)) ?? Date.now()
  }

  update(events: number, key: string): void {
    const atMs = keyTimeMs(key)
    if (atMs === undefined) return
    this.#startMs ??= atMs
    const share = (atMs - this.#startMs) / Math.max(1, this.#endMs - this.#startMs)
    this.#progress.reach(Math.round(100 * Math.min(1, Math.max(0, share))), { events })
  }

  stop(): void {
    this.#progress.end()
  }
}
