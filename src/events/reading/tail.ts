import { type Env, wallMs } from '../../core/env.ts'
import { keyBound } from '../log/bounds.ts'
import { keyAt } from '../log/key.ts'
import type { ScanOptions, StoredText } from './reader.ts'
import { sleep } from '../../core/sleep.ts'

export interface TailSource {
  scanTexts(options: ScanOptions): AsyncIterable<readonly StoredText[]>
}

export interface TailOptions {
  readonly env: Env
  /** First key or ISO 8601 time, inclusive. Default: the key for the current time. */
  readonly from?: string | undefined
  /** The number of unreachable nodes that a poll tolerates; see `ScanOptions`. */
  readonly maxUnreachable?: number | undefined
  /** Polling interval in milliseconds; default 1,000. */
  readonly pollMs?: number | undefined
  /** Look-back window for events that arrive late, in milliseconds. Default 10,000, twice the default put timeout. */
  readonly overlapMs?: number | undefined
  /** Called when a poll fails, for instance while too many nodes are down. The poll is repeated. */
  readonly failed?: ((error: unknown) => void) | undefined
}

/** Limit on the keys remembered to skip duplicates. */
const SEEN_MAX = 200_000

/**
 * Follows a cluster's new events by polling, like `tail -f`. Each poll rereads the last `overlapMs` to catch late
 * events, and skips duplicates. An event delayed by more than `overlapMs` is missed.
 */
export class Tail {
  readonly #source: TailSource
  readonly #options: TailOptions
  readonly #seen = new Set<string>()
  #from: string
  readonly #closing = new AbortController()

  constructor(source: TailSource, options: TailOptions) {
    this.#source = source
    this.#options = options
    this.#from = keyBound('from', options.from) ?? keyAt(wallMs(options.env))
  }

  /** Yields new events in batches until {@link close} is called. */
  async *batches(): AsyncGenerator<StoredText[], void> {
    const { env, pollMs = 1_000, overlapMs = 10_000, maxUnreachable, failed } = this.#options
    const { signal } = this.#closing
    // Keep events out of this generator's variables, since V8 retains those while it is paused.
    while (!signal.aborted) {
      const windowStart = keyAt(wallMs(env) - overlapMs)
      try {
        const range = { from: this.#from, maxUnreachable }
        for await (const batch of this.#source.scanTexts(range)) {
          const fresh = this.#unseen(batch)
          if (fresh.length > 0) yield fresh
          if (signal.aborted) return
          this.#passIfOld(batch, windowStart)
        }
        this.#advance(windowStart)
      } catch (error) {
        // The next poll covers the rest of the range.
        failed?.(error)
      }
      await sleep(env, pollMs, signal)
    }
  }

  /** Stops following events, interrupting any wait between polls. */
  close(): void {
    this.#closing.abort()
  }

  /** Picks the events that are new, and marks them as seen. */
  #unseen(batch: readonly StoredText[]): StoredText[] {
    const fresh = batch.filter(({ key }) => !this.#seen.has(key))
    for (const { key } of fresh) this.#seen.add(key)
    return fresh
  }

  /** Advances the cursor past a batch older than the look-back window, so that its keys can be forgotten. */
  #passIfOld(batch: readonly StoredText[], windowStart: string): void {
    const last = batch.at(-1)?.key
    if (last !== undefined && last < windowStart) this.#advance(`${last}\0`)
  }

  #advance(from: string): void {
    if (from > this.#from) this.#from = from
    for (const key of this.#seen) if (key < this.#from) this.#seen.delete(key)
    if (this.#seen.size <= SEEN_MAX) return
    for (const key of this.#seen) if (key >= this.#from) this.#from = `${key}\0`
    this.#seen.clear()
  }
}
