import { wallMs } from '../../core/env.ts'
import type { Worker } from '../../cluster/work/worker.ts'
import { messageOf, SkerryError, skerryError } from '../../core/errors.ts'
import { PeriodicTask } from '../../core/periodic-task.ts'
import { type Message, ResponseError, ResponseTimeout } from '../../core/receiver.ts'
import { keyBound } from '../log/bounds.ts'
import { keyAt } from '../log/key.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { StoredText } from '../reading/reader.ts'
import type { Consumer } from './consumer.ts'
import { DeadLetterQueue } from './dead-letter-queue.ts'
import type { DispatchOptions, TextHandler } from './dispatcher.ts'
import type { ConsumerHost } from './host.ts'
import type { Notes } from './notes.ts'
import type { ConsumeBatchesOptions } from './options.ts'
import { FIRST_RUN, type RunId, runNumber, runStart, wholeKey } from './runs.ts'
import { Stall } from './stall.ts'

export interface UrlOptions extends Pick<
  ConsumeBatchesOptions,
  'from' | 'pollMs' | 'lateMs' | 'worker' | 'perNode' | 'by' | 'batchSize'
> {
  /** The receiver's host, for the status. */
  readonly host: string
  /** The statuses by which the receiver refuses events. */
  readonly deadLetterOn?: readonly number[] | undefined
  /** Resolves once the receiver has acknowledged the message. */
  send(message: Message): Promise<void>
}

export interface UrlHost extends ConsumerHost {
  readonly notes: Notes
  begin(
    run: RunId,
    handler: TextHandler,
    options: ConsumeBatchesOptions & DispatchOptions,
  ): Promise<Consumer | undefined>
  forgetRunsBefore(run: RunId): Promise<void>
}

const BATCH_SIZE = 100
const DEAD_LETTER_ON = [413, 422]
/** The statuses of a request that is too large, or takes too long to arrive or to be answered. 524 is Cloudflare's. */
const TOO_LARGE_ON = [408, 413, 504, 524]
const MAX_ATTEMPTS = 3
/** The number of polls for events between two checks for a reset. */
const POLLS_PER_CHECK = 2
const POLL_MS = 1_000
const FORGET_MS = 60_000

/** Converts `start`, `now`, a time or the beginning of a key. Returns undefined for anything else. */
export function startKey(from: unknown, nowMs: number): string | undefined {
  if (from === 'start') return ''
  if (from === 'now') return keyAt(nowMs)
  try {
    return typeof from === 'string' ? wholeKey(keyBound('from', from)!) : undefined
  } catch {
    return undefined
  }
}

function isTooLarge(error: unknown): boolean {
  if (error instanceof ResponseError) return TOO_LARGE_ON.includes(error.status)
  return error instanceof ResponseTimeout
}

/** Posts events to a receiver. Runs a consumer whose handler is the request, and replaces it after each reset. */
export class UrlConsumer {
  readonly queue: DeadLetterQueue
  readonly #host: UrlHost
  readonly #name: string
  readonly #options: UrlOptions
  readonly #task: PeriodicTask
  readonly #forgetting: PeriodicTask
  readonly #stall: Stall
  /** The monotonic time from which no run has been under way. */
  #idleSince: number
  #consumer: Consumer | undefined
  #workerStart: Promise<void> | undefined
  #failure: { readonly why: string; readonly atMs: number } | undefined
  #isStopped = false

  constructor(host: UrlHost, name: string, options: UrlOptions) {
    this.#host = host
    this.#name = name
    this.#options = options
    this.#stall = new Stall(host.env)
    this.#idleSince = host.env.monotonicMs()
    const redeliver = (event: StoredText) => this.#send([event], ',"replay":true')
    this.queue = new DeadLetterQueue({ ...host, redeliver, isOutage: this.#isOutage }, name)
    // The period is random, since members that delete the same progress at once refuse each other.
    const forgetMs = FORGET_MS * (0.5 + host.env.random())
    this.#forgetting = new PeriodicTask(host.env, forgetMs, () => this.#forgetEarlierRuns())
    const periodMs = POLLS_PER_CHECK * (options.pollMs ?? POLL_MS)
    this.#task = new PeriodicTask(host.env, periodMs, () => this.#followCurrentRun())
    void this.#task.wake()
  }

  get status(): ConsumerStatus {
    const nowMs = this.#host.env.monotonicMs()
    const failure = this.#failure
    return {
      ...this.#stall.status,
      ...(this.#consumer?.status() ?? { lagMs: Math.round(nowMs - this.#idleSince) }),
      name: this.#name,
      receiver: this.#options.host,
      openDeadLetters: this.queue.size,
      ...(failure && {
        lastFailure: { why: failure.why, agoMs: Math.round(nowMs - failure.atMs) },
      }),
    }
  }

  /**
   * Lets all members continue from another point. Resolves once a majority knows of it.
   * @throws SKERRY_REQUEST_INVALID, SKERRY_EVENTS_CONSUMER_BLOCKED
   */
  async reset(given: unknown): Promise<{ run: number; from: string }> {
    const nowMs = wallMs(this.#host.env)
    const from = startKey(given, nowMs)
    // A start in the future would skip events that are not even put yet.
    if (from === undefined || from > keyAt(nowMs + 1)) {
      const expected = 'start, now, an event key, or a past time such as 2026-01-31T09:30:00Z'
      throw skerryError('REQUEST_INVALID', `'from' is ${expected}`)
    }
    const run = await this.#host.notes.reset(from)
    void this.#task.wake()
    return { run: runNumber(run), from }
  }

  /** Begins no further run. The node ends the current one, after its request. */
  stop(): void {
    this.#isStopped = true
    this.queue.close()
    void this.#task.stop()
    void this.#forgetting.stop()
  }

  async #followCurrentRun(): Promise<void> {
    try {
      // Asks a majority first, so that a member that was away never takes up an earlier run.
      const run = await this.#host.notes.currentRun()
      if (!this.#consumer || run !== this.queue.run) await this.#switchTo(run)
      this.#stall.end()
      if (!this.#isStopped) this.#startWorker(this.#options.worker)
    } catch (error) {
      this.#stall.fail(error)
      if (!this.#isStopped) this.#host.failed(error)
    }
  }

  async #switchTo(run: RunId): Promise<void> {
    const { queue } = this
    const { from, batchSize = BATCH_SIZE } = this.#options
    await this.#consumer?.close()
    this.#consumer = undefined
    this.#idleSince = this.#host.env.monotonicMs()
    queue.run = run
    const handler = queue.guard((events) => this.#send(events))
    this.#consumer = await this.#host.begin(run, handler, {
      ...this.#options,
      from: runStart(run) ?? from,
      batchSize,
      maxAttempts: MAX_ATTEMPTS,
      deadLetter: ({ key }, error) => queue.add(key, error),
      errorKinds: { isOutage: this.#isOutage, isTooLarge },
    })
    if (run !== FIRST_RUN) void this.#forgetting.wake()
  }

  /** A worker that started before the consumer would hold slots whose events nobody sends. */
  #startWorker(worker: Worker | undefined): void {
    this.#workerStart ??= worker?.start().catch((error: unknown) => {
      if (worker.stopped) return
      this.#workerStart = undefined
      this.#host.failed(error)
    })
  }

  async #forgetEarlierRuns(): Promise<void> {
    try {
      await this.#host.forgetRunsBefore(this.queue.run)
    } catch (error) {
      // That needs all members, so it has to wait while one is down.
      const mustWait =
        error instanceof SkerryError && error.code === 'SKERRY_EVENTS_CONSUMER_NOT_FORGOTTEN'
      if (!mustWait && !this.#isStopped) this.#host.failed(error)
    }
  }

  readonly #isOutage = (error: unknown): boolean => {
    const { deadLetterOn = DEAD_LETTER_ON } = this.#options
    return !(error instanceof ResponseError && deadLetterOn.includes(error.status))
  }

  /** Sends the stored texts, since parsing would round large numbers. */
  async #send(events: readonly StoredText[], moreFields = ''): Promise<void> {
    const { env } = this.#host
    const items = events.map(({ key, text }) => `{"key":"${key}","event":${text}}`)
    const fields = `"consumer":${JSON.stringify(this.#name)},"run":${runNumber(this.queue.run)}`
    const body = `{"type":"events","data":{${fields}${moreFields},"events":[${items.join()}]}}`
    const id = `msg_${env.hash(body).slice(0, 32)}`
    try {
      await this.#options.send({ id, body, isDivisible: events.length > 1 })
    } catch (error) {
      this.#failure = { why: messageOf(error), atMs: env.monotonicMs() }
      throw error
    }
  }
}
