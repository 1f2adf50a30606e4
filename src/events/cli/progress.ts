import { keyTimeMs } from '../log/key.ts'
import { Progress } from '../../cli/progress.ts'

const FORMAT = '{bar} {percentage} % | {events} events | {duration_formatted}'

/** Shows a progress bar for a scan, estimated from the times in the event keys. */
export class EventProgress {
  readonly #progress = new Progress(FORMAT, 100, { events: 0 })
  readonly #endMs: number
  #startMs: number | undefined

  /** @param range the scan's optional key bounds; `to` is exclusive */
  constructor({ from, to }: { readonly from?: string; readonly to?: string }) {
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
