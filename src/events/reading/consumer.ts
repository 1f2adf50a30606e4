import { backoffMs } from '../../core/backoff.ts'
import type { Env } from '../../core/env.ts'
import { skerryError, SkerryError } from '../../core/errors.ts'
import { keyAt, wallMs } from '../log/key.ts'
import { type Records, segment } from '../log/records.ts'
import type { ScanOptions, StoredEvent, StoredText } from './reader.ts'
import { sleep } from '../../core/sleep.ts'

/** Handles one event. Events are delivered sequentially, and an event is redelivered if the handler fails. */
export type EventHandler = (event: StoredEvent) => unknown

export interface ConsumeOptions {
  /** The first key, inclusive, for a consumer without a saved position. Default: the oldest event. */
  readonly from?: string | undefined
  /** Polling interval for new events, in milliseconds; default 1,000. */
  readonly pollMs?: number | undefined
  /** Interval between scans for late events, in milliseconds; default 600,000. */
  readonly lateMs?: number | undefined
}

export interface ConsumerHost {
  readonly env: Env
  /** Stores the consumers' positions and the keys of handled events. */
  readonly records: Records
  scan(options: ScanOptions): AsyncIterable<readonly StoredText[]>
  /** Returns the key below which the event log accepts no new events. */
  closedUpTo(): string
  failed(error: unknown): void
}

/** Overlap between consecutive polls for new events. It catches events that arrive a little late. */
const OVERLAP_MS = 10_000
/** Pause between two scans for late events while a node is unreachable. */
const INCOMPLETE_MS = 60_000

/**
 * Passes each event of a cluster to a handler once, and resumes after a restart. Rescans recent events to catch late
 * arrivals. Stores the keys of handled events, so that a rescan skips them.
 */
export class Consumer {
  readonly name: string
  readonly #host: ConsumerHost
  readonly #handler: EventHandler
  readonly #options: ConsumeOptions
  readonly #position: string
  readonly #handledPrefix: string
  /** Resolves once the consumer has stopped. */
  readonly ended: Promise<void>
  /** The consumer's saved position: all events with lower keys have been handled. */
  #from: string
  #recent = ''
  #lateScanAt = -Infinity
  readonly #closing = new AbortController()

  /**
   * Starts consuming events.
   * @throws SKERRY_OPTION_INVALID if `name` is empty or not a string
   */
  constructor(host: ConsumerHost, name: string, handler: EventHandler, options: ConsumeOptions) {
    if (typeof name !== 'string' || name === '') {
      throw skerryError('OPTION_INVALID', 'name', name, 'it tells consumers apart')
    }
    this.name = name
    this.#host = host
    this.#handler = handler
    this.#options = options
    this.#position = `at/${segment(name)}`
    this.#handledPrefix = `done/${segment(name)}/`
    this.#from = host.records.get(this.#position) ?? options.from ?? ''
    this.ended = this.#run()
  }

  /**
   * Stops the consumer once the current event is handled. A later consumer with the same name
   * resumes from there.
   */
  async close(): Promise<void> {
    this.#closing.abort()
    await this.ended
  }

  async #run(): Promise<void> {
    // Lets the caller add listeners first.
    await Promise.resolve()
    while (!this.#isClosed) {
      const beganMs = wallMs(this.#host.env)
      try {
        if (this.#host.env.monotonicMs() >= this.#lateScanAt) await this.#scanForLate()
        else await this.#handleAll({ from: this.#recent })
        const recent = keyAt(beganMs - OVERLAP_MS)
        this.#recent = recent > this.#from ? recent : this.#from
      } catch (error) {
        this.#host.failed(error)
      }
      await sleep(this.#host.env, this.#options.pollMs ?? 1_000, this.#closing.signal)
    }
  }

  /**
   * Rescans the event log from the consumer's saved position, to handle events that arrived late. Advances the saved
   * position only if all nodes answered, and only past events that it saw: an empty range may be a lost disk.
   */
  async #scanForLate(): Promise<void> {
    const { env } = this.#host
    const closedUpTo = this.#host.closedUpTo()
    let upTo = this.#from
    const { lateMs = 600_000 } = this.#options
    const reachedAll = await this.#handleFromAll((key) => {
      if (key < closedUpTo) upTo = `${key}0`
    })
    const pauseMs = reachedAll ? lateMs : Math.min(lateMs, INCOMPLETE_MS)
    this.#lateScanAt = env.monotonicMs() + pauseMs
    if (reachedAll && upTo > this.#from && !this.#isClosed) await this.#advance(upTo)
  }

  /** Processes the unhandled events after this consumer's checkpoint. Returns true if every node was reachable. */
  async #handleFromAll(saw: (key: string) => void): Promise<boolean> {
    const from = this.#from
    try {
      await this.#handleAll({ from, maxUnreachable: 0 }, saw)
      return true
    } catch (error) {
      const isIncomplete = error instanceof SkerryError && error.code === 'SKERRY_EVENTS_INCOMPLETE'
      if (!isIncomplete) throw error
      await this.#handleAll({ from })
      return false
    }
  }

  async #handleAll(range: ScanOptions, saw?: (key: string) => void): Promise<void> {
    const { records } = this.#host
    for await (const batch of this.#host.scan(range)) {
      for (const event of batch) {
        if (this.#isClosed) return
        if (records.get(this.#handledPrefix + event.key) === undefined) await this.#handle(event)
        saw?.(event.key)
      }
    }
  }

  async #handle({ key, text }: StoredText): Promise<void> {
    for (let failures = 1; !this.#isClosed; failures++) {
      try {
        await this.#handler({ key, event: JSON.parse(text) as unknown })
        return await this.#host.records.write([{ key: this.#handledPrefix + key, value: '' }])
      } catch (error) {
        this.#host.failed(error)
        const { env } = this.#host
        await sleep(env, backoffMs(failures, env.random()), this.#closing.signal)
      }
    }
  }

  async #advance(from: string): Promise<void> {
    const { records } = this.#host
    await records.write([{ key: this.#position, value: from }])
    this.#from = from
    const handled = { from: this.#handledPrefix, below: this.#handledPrefix + from }
    for await (const page of records.pages(handled))
      await records.write(page.map(([key]) => ({ key })))
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted
  }
}

export class Consumers {
  readonly #host: ConsumerHost
  readonly #running = new Map<string, Consumer>()

  constructor(host: ConsumerHost) {
    this.#host = host
  }

  /**
   * Starts a consumer.
   * @throws SKERRY_OPTION_INVALID if the name is invalid or already in use
   */
  begin(name: string, handler: EventHandler, options: ConsumeOptions): Consumer {
    if (this.#running.has(name)) {
      throw skerryError('OPTION_INVALID', 'name', name, 'a consumer of this name runs already')
    }
    const consumer = new Consumer(this.#host, name, handler, options)
    this.#running.set(name, consumer)
    void consumer.ended.then(() => this.#running.delete(name))
    return consumer
  }

  async close(): Promise<void> {
    await Promise.all([...this.#running.values()].map((consumer) => consumer.close()))
  }
}
