import { backoffMs } from '../../core/backoff.ts'
import type { Env } from '../../core/env.ts'
import { skerryError, SkerryError } from '../../core/errors.ts'
import { keyAt, keyTimeMs, wallMs } from '../log/key.ts'
import { type RecordChange, type Records, under } from '../log/records.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { ScanOptions, StoredEvent, StoredText } from './reader.ts'
import {
  consumerNames,
  type Expiring,
  namesWithProgress,
  progressKeys,
  UnreadEvents,
} from './unread.ts'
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
  /** Returns the retention cutoff. */
  start(): string
  failed(error: unknown): void
  stuck(name: string, key: string, error: unknown): void
  missed(name: string, events: number): void
  duplicate(name: string, peer: string): void
  replay(name: string, key: string): void
  isUp(peer: string): boolean
  runInBackground(work: () => Promise<unknown>): void
}

/** Overlap between consecutive polls for new events. It catches events that arrive a little late. */
const OVERLAP_MS = 10_000
/** Pause between two scans for late events while a node is unreachable. */
const INCOMPLETE_MS = 60_000
const STUCK_FAILURES = 3
const STUCK_MS = 60_000

/**
 * Passes each event of a cluster to a handler once, and resumes after a restart. Rescans recent events to catch late
 * arrivals. Stores the keys of handled events, so that a rescan skips them.
 */
export class Consumer {
  readonly name: string
  readonly #host: ConsumerHost
  readonly #unread: UnreadEvents
  readonly #alsoOn: () => readonly string[]
  readonly #handler: EventHandler
  readonly #options: ConsumeOptions
  readonly #position: string
  readonly #handledPrefix: string
  /** Resolves once the consumer has stopped. */
  readonly ended: Promise<void>
  /** The consumer's saved position: all events with lower keys have been handled. */
  #from: string
  /** A first event below this key may have been handled on another disk. Empty if no check is due. */
  #replayBelow: string
  #recent = ''
  #lateScanAt = -Infinity
  /** The event that is being handled, with the monotonic time of the first attempt. */
  #current: { readonly key: string; readonly sinceMs: number; failures: number } | undefined
  /** The wall time from which events may be unhandled; undefined once a poll has handled all. */
  #behindSinceMs: number | undefined
  readonly #closing = new AbortController()

  /** Starts consuming events. */
  constructor(
    host: ConsumerHost & {
      readonly unread: UnreadEvents
      readonly alsoOn: () => readonly string[]
    },
    name: string,
    handler: EventHandler,
    options: ConsumeOptions,
  ) {
    this.#unread = host.unread
    this.#alsoOn = host.alsoOn
    this.name = name
    this.#host = host
    this.#handler = handler
    this.#options = options
    this.#position = progressKeys(name).position
    this.#handledPrefix = progressKeys(name).handled
    const from = host.records.get(this.#position) ?? options.from
    this.#from = from ?? ''
    this.#replayBelow = from === undefined ? keyAt(wallMs(host.env) - OVERLAP_MS) : ''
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

  status(): ConsumerStatus {
    const { env } = this.#host
    const nowMs = wallMs(env)
    const { key, failures = 0, sinceMs = Infinity } = this.#current ?? {}
    const forMs = Math.round(env.monotonicMs() - sinceMs)
    const isStuck = key !== undefined && (failures >= STUCK_FAILURES || forMs >= STUCK_MS)
    const expired = this.#unread.expired(this.#host.start())
    const alsoOn = this.#alsoOn()
    return {
      name: this.name,
      lagMs: Math.max(0, nowMs - (this.#behindSinceMs ?? nowMs)),
      ...(isStuck && { stuck: { key, failures, forMs } }),
      ...(expired && { expired }),
      ...(alsoOn.length > 0 && { alsoOn }),
    }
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
        this.#behindSinceMs = undefined
      } catch (error) {
        this.#behindSinceMs ??= beganMs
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
        if (event.key < this.#replayBelow) await this.#checkReplay(event.key)
        if (this.#isClosed) return
        if (records.get(this.#handledPrefix + event.key) === undefined) await this.#handle(event)
        saw?.(event.key)
      }
    }
  }

  /** A new consumer looks the same as one whose disk was replaced, so this reports both, and stops neither. */
  async #checkReplay(key: string): Promise<void> {
    const handled = await this.#host.records.range({ ...under(this.#handledPrefix), limit: 1 })
    this.#replayBelow = ''
    if (handled.length === 0 && this.#from === '') this.#host.replay(this.name, key)
  }

  async #handle({ key, text }: StoredText): Promise<void> {
    const { env, records } = this.#host
    const current = (this.#current = { key, sinceMs: env.monotonicMs(), failures: 0 })
    this.#behindSinceMs = keyTimeMs(key) ?? wallMs(env)
    let counted: RecordChange[] | undefined
    while (!this.#isClosed) {
      try {
        await this.#handler({ key, event: JSON.parse(text) as unknown })
        counted ??= this.#unread.handled(key)
        await records.write([{ key: this.#handledPrefix + key, value: '' }, ...counted])
        break
      } catch (error) {
        this.#host.failed(error)
        if (++current.failures === STUCK_FAILURES) this.#host.stuck(this.name, key, error)
        await sleep(env, backoffMs(current.failures, env.random()), this.#closing.signal)
      }
    }
    this.#current = undefined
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
  readonly #unread = new Map<string, UnreadEvents>()
  readonly #forgetting = new Set<string>()
  /** For each running consumer, the peers that last said that they run one of its name. */
  readonly #duplicates = new Map<string, Set<string>>()

  constructor(host: ConsumerHost) {
    this.#host = host
  }

  /**
   * Starts a consumer.
   * @throws SKERRY_OPTION_INVALID if the name is invalid or already in use
   */
  begin(name: string, handler: EventHandler, options: ConsumeOptions): Consumer {
    this.#assertIdle(name)
    const unread = this.#unreadOf(name, options.from)
    const peers = new Set<string>()
    const alsoOn = () => [...peers].filter((peer) => this.#host.isUp(peer)).sort()
    const consumer = new Consumer({ ...this.#host, unread, alsoOn }, name, handler, options)
    this.#running.set(name, consumer)
    this.#duplicates.set(name, peers)
    void consumer.ended.then(() => {
      this.#running.delete(name)
      this.#duplicates.delete(name)
    })
    // Waits a turn, so that the caller can add listeners first.
    this.#host.runInBackground(async () => {
      await Promise.resolve()
      await this.#notice(name)
    })
    return consumer
  }

  get status(): ConsumerStatus[] {
    return [...this.#running.values()].map((consumer) => consumer.status())
  }

  async names(): Promise<string[]> {
    const saved = await namesWithProgress(this.#host.records)
    return [...new Set([...this.#running.keys(), ...saved])]
  }

  async forget(name: string): Promise<boolean> {
    this.#assertIdle(name)
    const { records } = this.#host
    const { position, handled } = progressKeys(name)
    this.#forgetting.add(name)
    try {
      const hadProgress = (await namesWithProgress(records)).has(name)
      await this.#unreadOf(name).delete()
      for await (const page of records.pages(under(handled)))
        await records.write(page.map(([key]) => ({ key })))
      await records.write([{ key: position }])
      return hadProgress
    } finally {
      this.#unread.delete(name)
      this.#forgetting.delete(name)
    }
  }

  #assertIdle(name: string): void {
    const invalid = (why: string) => skerryError('OPTION_INVALID', 'name', name, why)
    if (typeof name !== 'string' || name === '') throw invalid('it tells consumers apart')
    if (this.#running.has(name)) throw invalid('a consumer of this name runs already')
    if (this.#forgetting.has(name)) throw invalid('its progress is being deleted')
  }

  /** Notes the consumers that a peer runs. They come with each page, so a duplicate is known before its first event. */
  notePeer(peer: string, consumers: readonly ConsumerStatus[]): void {
    for (const [name, peers] of this.#duplicates) {
      if (!consumers.some((one) => one.name === name)) peers.delete(peer)
      else if (!peers.has(peer)) {
        peers.add(peer)
        this.#host.duplicate(name, peer)
      }
    }
  }

  /** Counts the unread events among those that are about to expire, also for consumers that don't run now. */
  async countUnread(expiring: Expiring): Promise<void> {
    for await (const name of consumerNames(this.#host.records)) {
      await this.#unreadOf(name).count(expiring)
    }
  }

  /** Reports the unread events that retention has just dropped. */
  async noticeExpired(): Promise<void> {
    for (const name of this.#running.keys()) await this.#notice(name)
  }

  async #notice(name: string): Promise<void> {
    const unread = this.#unreadOf(name)
    const events = unread.notice(this.#host.start(), this.#host.env)
    if (events > 0) this.#host.missed(name, events)
    await unread.save()
  }

  #unreadOf(name: string, from?: string): UnreadEvents {
    const unread = this.#unread.get(name) ?? new UnreadEvents(this.#host.records, name, from)
    this.#unread.set(name, unread)
    return unread
  }

  async close(): Promise<void> {
    await Promise.all([...this.#running.values()].map((consumer) => consumer.close()))
  }
}
