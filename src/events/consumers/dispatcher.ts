import { backoffMs } from '../../core/backoff.ts'
import { askedPauseMs } from '../../core/receiver.ts'
import { sleep } from '../../core/sleep.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import { BatchLimit } from './batch-limit.ts'
import type { DeadLetters } from './dead-letters.ts'
import type { Batch, ClaimedText, Delivery } from './delivery.ts'
import type { ConsumerHost } from './host.ts'
import type { ConsumedEvent, ConsumeOptions } from './options.ts'
import type { ConsumerStop } from './stopping.ts'

/** Handles events that are not parsed yet. */
export type TextHandler = (events: readonly ClaimedText[]) => unknown

interface ErrorKinds {
  /** True for an error that is no refusal of the events. It does not count as an attempt. */
  isOutage(error: unknown): boolean
  /** True if a smaller batch may pass. The error may be an outage too. */
  isTooLarge(error: unknown): boolean
}

export interface DispatchOptions extends ConsumeOptions {
  /** Absent for the handler of a program, whose errors can't be told apart. */
  readonly errorKinds?: ErrorKinds | undefined
}

export interface DispatcherHost extends Pick<ConsumerHost, 'env' | 'failed' | 'stuck'> {
  readonly stop: ConsumerStop
  readonly delivery: Delivery
  readonly deadLetters: DeadLetters
  /** Called with the first key of each batch, and of each part of one. */
  began(key: string): void
}

/** The events that are being handled. */
interface Handling {
  readonly keys: readonly string[]
  /** The monotonic time of the first attempt. */
  readonly sinceMs: number
  failures: number
  attemptsLeft?: number | undefined
}

const STUCK_FAILURES = 3
const STUCK_MS = 60_000
const MAX_ATTEMPTS = 10
/** The time after a dead letter in which refusals cause no pause. */
const NO_PAUSES_MS = 60_000

/**
 * Passes one batch at a time to a consumer's handler. Retries it, or halves it down to the dead letters
 * or to the size that a receiver takes.
 */
export class Dispatcher {
  readonly #host: DispatcherHost
  readonly #name: string
  readonly #handler: TextHandler
  readonly #options: DispatchOptions
  readonly #signal: AbortSignal
  readonly #limit = new BatchLimit()
  #current: Handling | undefined
  #noPausesUntil = -Infinity

  constructor(host: DispatcherHost, name: string, handler: TextHandler, options: DispatchOptions) {
    this.#host = host
    this.#name = name
    this.#handler = handler
    this.#options = options
    this.#signal = host.stop.controller.signal
  }

  get isHandling(): boolean {
    return this.#current !== undefined && !this.#host.delivery.isSaving
  }

  get stuck(): ConsumerStatus['stuck'] {
    if (!this.isHandling) return undefined
    const { keys, failures, sinceMs, attemptsLeft } = this.#current!
    const forMs = Math.round(this.#host.env.monotonicMs() - sinceMs)
    if (failures < STUCK_FAILURES && forMs < STUCK_MS) return undefined
    const batch = keys.length > 1 && { batch: { events: keys.length, lastKey: keys.at(-1)! } }
    const left = attemptsLeft !== undefined && { attemptsLeft }
    return { key: keys[0]!, failures, forMs, ...left, ...batch }
  }

  /**
   * Resolves once each event is handled or has passed to another member, or the consumer stops.
   * @param failed the attempts at a larger batch with the same first event, so that an outage is reported in time
   */
  async dispatch({ events, next }: Batch, failed?: Handling): Promise<void> {
    for (let from = 0; from < events.length;) {
      const { size } = this.#limit
      const part = events.slice(from, from + size)
      from += part.length
      const following = events.slice(from, from + size).map(({ key }) => key)
      await this.#dispatchPart(
        { events: part, next: from < events.length ? following : next },
        failed,
      )
      failed = undefined
    }
  }

  async #dispatchPart({ events, next }: Batch, failed: Handling | undefined): Promise<void> {
    const { env, stop, delivery } = this.#host
    const { deadLetter, errorKinds, maxAttempts = MAX_ATTEMPTS } = this.#options
    const keys = events.map(({ key }) => key)
    this.#host.began(keys[0]!)
    const { sinceMs = env.monotonicMs(), failures = 0 } = failed ?? {}
    const current: Handling = (this.#current = { keys, sinceMs, failures })
    let attempts = 0
    let isDelivered = false
    const handle = async () => {
      // A failed save must not turn a handled event into a dead letter.
      if (!isDelivered || !deadLetter) await this.#deliver(events, ++attempts)
      isDelivered = true
    }
    while (!this.#signal.aborted) {
      try {
        events = events.filter((event) => delivery.owns(event))
        if (events.length > 0) await delivery.process({ events, next }, handle)
        break
      } catch (error) {
        if (stop.hasCaused(error)) break
        this.#host.failed(error)
        if (events.length > 1 && errorKinds?.isTooLarge(error)) this.#limit.shrink(events.length)
        if (errorKinds?.isOutage(error)) attempts = Math.max(0, attempts - 1)
        const maySetAside = deadLetter && attempts > 0 && !isDelivered
        if (maySetAside && events.length > 1) return this.#dispatchHalves({ events, next })
        current.attemptsLeft = maySetAside ? Math.max(0, maxAttempts - attempts) : undefined
        if (++current.failures === STUCK_FAILURES) this.#host.stuck(this.#name, keys[0]!, error)
        await this.#pause(error, current.failures)
        if (events.length > this.#limit.size) return this.dispatch({ events, next }, current)
      }
    }
    this.#current = undefined
  }

  /**
   * Skips the pause after a refusal while events are being set aside, or many bad ones would hold up the good ones.
   * A program's error may be an outage, so its attempts always pause.
   */
  async #pause(error: unknown, failures: number): Promise<void> {
    const { env } = this.#host
    const askedMs = askedPauseMs(error)
    const isRefusal = this.#options.errorKinds?.isOutage(error) === false
    if (isRefusal && askedMs === undefined && env.monotonicMs() < this.#noPausesUntil) return
    await sleep(env, askedMs ?? backoffMs(failures, env.random()), this.#signal)
  }

  /** Narrows a failed batch down to the events that fail. */
  async #dispatchHalves({ events, next }: Batch): Promise<void> {
    const rest = events.slice(events.length >> 1)
    await this.dispatch({ events: events.slice(0, -rest.length), next: rest.map(({ key }) => key) })
    await this.dispatch({ events: rest, next })
  }

  /** Calls the handler, and then `deadLetter` if a single event has failed its last attempt. */
  async #deliver(batch: readonly ClaimedText[], attempt: number): Promise<void> {
    const { env, stop, delivery } = this.#host
    const { deadLetter, errorKinds, maxAttempts = MAX_ATTEMPTS } = this.#options
    try {
      await stop.callHandler(() => this.#handler(batch))
      this.#limit.notePassed(batch.length)
    } catch (error) {
      if (errorKinds?.isOutage(error)) throw error
      const event = batch[0]!
      // A stop or a lost lease may be why the handler has failed.
      const isInterrupted = this.#signal.aborted || !delivery.owns(event)
      if (!deadLetter || batch.length > 1 || attempt < maxAttempts || isInterrupted) throw error
      await stop.callHandler(() => deadLetter(parsed(event), error))
      this.#host.deadLetters.add(event.key, error)
      this.#noPausesUntil = env.monotonicMs() + NO_PAUSES_MS
    }
  }
}

export function parsed({ key, text, epoch }: ClaimedText): ConsumedEvent {
  const event = JSON.parse(text) as unknown
  return epoch === undefined ? { key, event } : { key, event, epoch }
}
