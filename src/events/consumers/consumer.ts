import { wallMs } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import { sleep } from '../../core/sleep.ts'
import { HOUR_LENGTH, PREFIX_END } from '../log/digests.ts'
import { keyAt, keyTimeMs } from '../log/key.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { PlacedPeer } from '../peers/peers.ts'
import type { ScanOptions, StoredText } from '../reading/reader.ts'
import type { Poll } from '../reading/walk.ts'
import { type DeadLetterHost, DeadLetters } from './dead-letters.ts'
import type { Batch, Delivery, Pages } from './delivery.ts'
import { Dispatcher, type DispatchOptions, type TextHandler } from './dispatcher.ts'
import type { ChangeSearch, ConsumerHost } from './host.ts'
import type { ConsumeOptions } from './options.ts'
import type { Progress } from './progress.ts'
import { lower } from './share.ts'
import { clearWaiting, type SoleRunner } from './sole-runner.ts'
import { Stall } from './stall.ts'
import type { ConsumerStop } from './stopping.ts'
import type { UnreadEvents } from './unread.ts'

export interface ConsumerParts extends ConsumerHost, Pick<DeadLetterHost, 'queue'> {
  readonly unread: UnreadEvents
  readonly stop: ConsumerStop
  readonly delivery: Delivery
  /** Absent if the consumer is shared, or `perNode`. */
  readonly soleRunner: SoleRunner | undefined
  /** Lists the other nodes that run an unshared consumer of this name. */
  alsoOn(): readonly string[]
}

const POLL_MS = 1_000
/** Overlap between consecutive polls of a node that can't tell which events are new, and after a restart. */
const OVERLAP_MS = 10_000
/** Pause between two scans for late events while a node or the registry is unreachable. */
const INCOMPLETE_MS = 60_000

/**
 * Passes each event of a cluster to a handler once, and resumes after a restart. Polls for the events that each node
 * has newly stored, and rechecks the open intervals for any others. Stores the keys of handled events, to skip them.
 *
 *     opening ────▶ resuming ────▶ rechecking, if due ──after `pollMs`──▶ polling
 *     loads the     reads the      reads from the position                reads what
 *     progress      backlog        on, and advances it  ◀──────────────── is new
 *
 * A step that fails is repeated after `pollMs`. A stop ends any step once its batch is done. A consumer that
 * waits for another member stays at resuming.
 */
export class Consumer {
  readonly name: string
  readonly #host: ConsumerParts
  readonly #options: ConsumeOptions
  readonly #delivery: Delivery
  readonly #dispatcher: Dispatcher
  readonly #deadLetters: DeadLetters
  readonly #progress: Progress
  readonly #stall: Stall
  #search: ChangeSearch
  /** The position when the last scan for late events began. Another member can move the start back below it. */
  #searchedFrom = ''
  readonly #poll: Poll = { marks: new Map(), recent: '', gaps: 0 }
  /** Resolves once the consumer has stopped. */
  readonly ended: Promise<void>
  /**
   * Aborts as soon as the consumer or its node begins to stop. Pass it to what the handler waits for, so that the stop
   * need not wait. If the handler then throws, its events are delivered again at the next start.
   *
   * @example
   * const consumer = events.consume('billing', ({ key }) => bill(key, { signal: consumer.signal }))
   */
  readonly signal: AbortSignal
  #isOpen = false
  /** A first event below this key may have been handled on another disk. Empty if no check is due. */
  #replayBelow = ''
  #hasResumed = false
  #pollAt = -Infinity
  /** The number of gaps in the polls when the last finished scan for late events began. */
  #scannedGaps = 0
  #lateScanAt = -Infinity
  /** The peers of the last scan for late events, if that may have missed some. It is repeated once they change. */
  #incompleteWith: readonly PlacedPeer[] | undefined
  /** The wall time from which events may be unhandled; undefined once a poll has handled all. */
  #behindSinceMs: number | undefined

  /** Starts consuming events. */
  constructor(host: ConsumerParts, name: string, handler: TextHandler, options: DispatchOptions) {
    this.name = name
    this.#host = host
    this.#options = options
    this.#delivery = host.delivery
    this.#progress = host.delivery.progress
    this.#stall = new Stall(host.env)
    const began = (key: string) => this.#began(key)
    const deadLetters = (this.#deadLetters = new DeadLetters(host, name))
    this.#dispatcher = new Dispatcher({ ...host, deadLetters, began }, name, handler, options)
    this.#search = host.newSearch()
    this.signal = host.stop.controller.signal
    this.ended = this.#run()
  }

  /**
   * Stops the consumer once the current event or batch is handled. A later consumer with the same name
   * resumes from there. If the handler itself awaits this, it does not wait for that handler.
   */
  async close(): Promise<void> {
    this.#host.stop.controller.abort()
    if (await this.#host.stop.isAwaitedByHandler(this.ended)) return
    // A deadlock looks like a slow handler, whose batch would be repeated if the caller went on to end the process.
    if (this.#dispatcher.isHandling) this.#host.slowClose?.(this.name)
    await this.ended
  }

  status(): ConsumerStatus {
    const nowMs = wallMs(this.#host.env)
    const { status: shared, waitingFrom = '' } = this.#delivery
    const { stuck } = this.#dispatcher
    const expired = this.#host.unread.expired(this.#host.start())
    const alsoOn = this.#host.alsoOn()
    const waitingMs = keyTimeMs(waitingFrom) ?? nowMs
    return {
      name: this.name,
      lagMs: Math.max(0, nowMs - (this.#behindSinceMs ?? nowMs), nowMs - waitingMs),
      ...(shared && { shared }),
      ...this.#host.soleRunner?.status,
      ...this.#deadLetters.status,
      ...(stuck && { stuck }),
      ...this.#stall.status,
      ...(expired && { expired }),
      ...(alsoOn.length > 0 && { alsoOn }),
    }
  }

  async #run(): Promise<void> {
    // Lets the caller add listeners first.
    await Promise.resolve()
    do {
      const beganMs = wallMs(this.#host.env)
      this.#stall.beginAttempt()
      try {
        if (!this.#isOpen) await this.#open()
        if (this.#isClosed) break
        await this.#runRound()
        this.#behindSinceMs = undefined
        this.#stall.end()
      } catch (error) {
        this.#behindSinceMs ??= beganMs
        this.#stall.fail(error)
        if (!this.#host.stop.hasCaused(error)) this.#host.failed(error)
      }
      await sleep(this.#host.env, this.#options.pollMs ?? POLL_MS, this.#stopSignal)
    } while (!this.#isClosed)
    await this.#delivery.close()
  }

  async #runRound(): Promise<void> {
    const { soleRunner } = this.#host
    if (soleRunner?.mustWait) this.#hasResumed = false
    if (this.#hasResumed) await this.#handleNew()
    else {
      const { position } = this.#progress
      const nowMs = wallMs(this.#host.env)
      // An empty poll takes the marks first, so that the next one has each event that arrives during the scans.
      await this.#handleAll({ from: position, to: position }, this.#poll)
      if (soleRunner && !(await soleRunner.decide())) {
        // The marks have passed events that nobody has read here.
        this.#lateScanAt = -Infinity
        return
      }
      await this.#resume(nowMs)
    }
    if (this.#isLateScanDue && !this.#isClosed) await this.#scanForLate()
    this.#hasResumed = true
  }

  /** Saves the position before the first read, since the next start may bring a later `from`. */
  async #open(): Promise<void> {
    const { from = '' } = this.#options
    const { countedBelow } = this.#host.unread
    const { soleRunner, records } = this.#host
    this.#deadLetters.load()
    await (soleRunner ? soleRunner.save() : clearWaiting(records, this.name))
    await this.#progress.open(countedBelow < from ? countedBelow : from)
    if (this.#options.from !== undefined) await this.#progress.extendTo(from)
    await this.#delivery.open()
    const { position, newest } = this.#progress
    await this.#host.unread.extendTo(position)
    if (this.#options.from === undefined && position === '' && newest === undefined) {
      this.#replayBelow = keyAt(wallMs(this.#host.env) - OVERLAP_MS)
    }
    this.#isOpen = true
  }

  /** Handles the backlog, from the newest handled key on. Earlier keys are left to the scan for late events. */
  async #resume(nowMs: number): Promise<void> {
    const { position } = this.#progress
    // A handler may remember only its last key, so no other event must come before the repeat of a crash.
    await this.#handlePages(this.#readPending())
    // A key from a fast clock says nothing about how far the consumer had come.
    const newest = await this.#progress.newestBelow(keyAt(nowMs + OVERLAP_MS))
    const newestMs = keyTimeMs(newest ?? '')
    this.#poll.recent = keyAt(nowMs - OVERLAP_MS)
    // The scan for late events then reads the whole backlog, which no poll must overtake.
    if (newestMs === undefined) return
    const from = await this.#delivery.backlogFrom(keyAt(newestMs - OVERLAP_MS))
    await this.#handleAll({ from: from > position ? from : position })
    this.#polled(nowMs)
    this.#hasResumed = true
  }

  /** Reads key by key, since days of handled events may lie between those of one batch. */
  async *#readPending(): AsyncGenerator<readonly StoredText[], void> {
    for (const key of this.#progress.pending)
      yield* this.#delivery.scan({ from: key, to: `${key}0` })
  }

  /** Handles the events that the nodes have stored since the last poll, whatever the age of their keys. */
  async #handleNew(): Promise<void> {
    const beganMs = wallMs(this.#host.env)
    await this.#delivery.beforePoll()
    await this.#handleAll({ from: this.#progress.position }, this.#poll)
    this.#polled(beganMs)
  }

  #polled(beganMs: number): void {
    this.#stall.end()
    this.#poll.recent = keyAt(beganMs - OVERLAP_MS)
    this.#pollAt = this.#host.env.monotonicMs() + (this.#options.pollMs ?? POLL_MS)
    // A scan for late events may still find some, and a lag of 0 says that all are handled.
    this.#behindSinceMs &&= beganMs - 1
  }

  /** Keeps new events from waiting for a long scan. That scan waits instead, so calls of the handler never overlap. */
  async #pollIfDue(): Promise<void> {
    const isDue = this.#hasResumed && this.#host.env.monotonicMs() >= this.#pollAt
    if (isDue && !this.#isClosed && !this.#delivery.isRereading) await this.#handleNew()
  }

  get #isLateScanDue(): boolean {
    const { env, peers } = this.#host
    const havePeersChanged = (this.#incompleteWith ?? peers.list) !== peers.list
    const hasGap = this.#poll.gaps > this.#scannedGaps
    return hasGap || havePeersChanged || this.#hasMovedBack || env.monotonicMs() >= this.#lateScanAt
  }

  get #hasMovedBack(): boolean {
    return this.#progress.position < this.#searchedFrom
  }

  /**
   * Handles all events from the saved position on, including those that arrived late. Advances the position only if
   * all members are known and have answered.
   */
  async #scanForLate(): Promise<void> {
    const { env, peers } = this.#host
    const { lateMs = 600_000 } = this.#options
    const closedUpTo = this.#host.closedUpTo()
    const { list } = peers
    const wasCurrent = peers.isCurrent()
    const { position, newest = '' } = this.#progress
    const { gaps } = this.#poll
    if (this.#hasMovedBack) {
      this.#search = this.#host.newSearch()
      this.#lateScanAt = -Infinity
    }
    this.#searchedFrom = position
    this.#delivery.beginRecheck()
    // All events after the hour of the newest handled one are needed, so digests would save nothing there.
    const hourEnd = newest && newest.slice(0, HOUR_LENGTH) + PREFIX_END
    const isSearched = hourEnd <= position || (await this.#handleChanged(position, hourEnd))
    if (this.#isClosed) return
    const reachedAll = await this.#handleFromAll(hourEnd > position ? hourEnd : position)
    if (this.#isClosed) return
    const knewAll = wasCurrent && peers.isCurrent() && peers.list === list
    const isComplete = isSearched && reachedAll && knewAll
    this.#scannedGaps = gaps
    this.#incompleteWith = isComplete ? undefined : list
    this.#lateScanAt = env.monotonicMs() + (isComplete ? lateMs : Math.min(lateMs, INCOMPLETE_MS))
    if (!isComplete || this.#hasMovedBack) return
    this.#delivery.endRecheck()
    await this.#progress.advance(lower(closedUpTo, this.#delivery.unhandledFrom))
  }

  /** Handles the late events of a range that is mostly handled. Returns true if none can be left. */
  async #handleChanged(from: string, to: string): Promise<boolean> {
    // An empty scan fails if it needs more nodes. Without it, each retry during an outage would search again.
    await this.#handleAll({ from: to, to })
    const handle = async (keys: readonly string[]) => {
      await this.#pollIfDue()
      const late = keys.filter((key) => !this.#progress.has(key))
      if (late.length === 0) return true
      const pages = this.#delivery.scan({ from: late[0], to: `${late.at(-1)}0` })
      for await (const batch of this.#batchesOf(pages)) {
        await this.#dispatcher.dispatch(batch)
        await this.#pollIfDue()
      }
      const { unhandledFrom } = this.#delivery
      return late.every((key) => key >= unhandledFrom || this.#progress.has(key))
    }
    const isFinal = (keys: readonly string[]) => {
      const { unhandledFrom } = this.#delivery
      return keys.every((key) => key < unhandledFrom || this.#progress.has(key))
    }
    return this.#search({ from, to }, handle, this.#stopSignal, isFinal)
  }

  /** Handles the events from a key on. Returns true if every node was reachable. */
  async #handleFromAll(from: string): Promise<boolean> {
    try {
      // Only a scan that no node has missed lets the position advance.
      await this.#handleAll({ from, maxUnreachable: 0 })
      return true
    } catch (error) {
      const isIncomplete = error instanceof SkerryError && error.code === 'SKERRY_EVENTS_INCOMPLETE'
      if (!isIncomplete) throw error
      await this.#handleAll({ from })
      return false
    }
  }

  #handleAll(range: ScanOptions, poll?: Poll): Promise<void> {
    return this.#handlePages(this.#delivery.scan(range, poll))
  }

  async #handlePages(pages: Pages): Promise<void> {
    for await (const batch of this.#batchesOf(pages)) await this.#dispatcher.dispatch(batch)
  }

  #batchesOf(pages: Pages): AsyncIterable<Batch> {
    return this.#delivery.batches(this.#stall.watch(pages))
  }

  #began(key: string): void {
    // A new consumer looks the same as one whose disk was replaced, so this reports both, and stops neither.
    if (key < this.#replayBelow) this.#host.replay(this.name, key)
    this.#replayBelow = ''
    this.#stall.end()
    this.#behindSinceMs = keyTimeMs(key) ?? wallMs(this.#host.env)
  }

  get #isClosed(): boolean {
    return this.#stopSignal.aborted
  }

  /** Programs written before `signal` existed may have put their own there. */
  get #stopSignal(): AbortSignal {
    return this.#host.stop.controller.signal
  }
}
