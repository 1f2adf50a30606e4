import { backoffMs } from '../../core/backoff.ts'
import { askedPauseMs } from '../../core/receiver.ts'
import { sleep } from '../../core/sleep.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { DeadLetters } from './dead-letters.ts'
import type { Batch, ClaimedText, Delivery } from './delivery.ts'
import type { ConsumerHost } from './host.ts'
import type { ConsumedEvent, ConsumeOptions } from './options.ts'
import type { ConsumerStop } from './stopping.ts'

/** Handles events that are not parsed yet. */
export type TextHandler = (events: readonly ClaimedText[]) => unknown

export interface DispatchOptions extends ConsumeOptions {
  /** True for an error that the events have not caused. It neither halves a batch, nor counts as an attempt. */
  readonly isOutage?: ((error: unknown) => boolean) | undefined
}

export interface DispatcherHost extends Pick<ConsumerHost, 'env' | 'failed' | 'stuck'> {
  readonly stop: ConsumerStop
  readonly delivery: Delivery
  readonly deadLetters: DeadLetters
  /** Called with the first key of each batch, and of each half of one. */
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

/** Passes one batch at a time to a consumer's handler. Retries it, or halves it down to the dead letters. */
export class Dispatcher {
  readonly #host: DispatcherHost
  readonly #name: string
  readonly #handler: TextHandler
  readonly #options: DispatchOptions
  readonly #signal: AbortSignal
  #current: Handling | undefined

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

  /** Resolves once each event is handled or has passed to another member, or the consumer stops. */
  async dispatch({ events, next }: Batch): Promise<void> {
    const { env, stop, delivery } = this.#host
    const { deadLetter, isOutage, maxAttempts = MAX_ATTEMPTS } = this.#options
    const keys = events.map(({ key }) => key)
    this.#host.began(keys[0]!)
    const current: Handling = (this.#current = { keys, sinceMs: env.monotonicMs(), failures: 0 })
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
        if (isOutage?.(error)) attempts = Math.max(0, attempts - 1)
        const maySetAside = deadLetter && attempts > 0 && !isDelivered
        if (maySetAside && events.length > 1) return this.#dispatchHalves({ events, next })
        current.attemptsLeft = maySetAside ? Math.max(0, maxAttempts - attempts) : undefined
        if (++current.failures === STUCK_FAILURES) this.#host.stuck(this.#name, keys[0]!, error)
        const pauseMs = askedPauseMs(error) ?? backoffMs(current.failures, env.random())
        await sleep(env, pauseMs, this.#signal)
      }
    }
    this.#current = undefined
  }

  /** Narrows a failed batch down to the events that fail. */
  async #dispatchHalves({ events, next }: Batch): Promise<void> {
    const rest = events.slice(events.length >> 1)
    await this.dispatch({ events: events.slice(0, -rest.length), next: rest.map(({ key }) => key) })
    await this.dispatch({ events: rest, next })
  }

  /** Calls the handler, and then `deadLetter` if a single event has failed its last attempt. */
  async #deliver(batch: readonly ClaimedText[], attempt: number): Promise<void> {
    const { stop, delivery } = this.#host
    const { deadLetter, isOutage, maxAttempts = MAX_ATTEMPTS } = this.#options
    try {
      await stop.callHandler(() => this.#handler(batch))
    } catch (error) {
      if (isOutage?.(error)) throw error
      const event = batch[0]!
      // A stop or a lost lease may be why the handler has failed.
      const isInterrupted = this.#signal.aborted || !delivery.owns(event)
      if (!deadLetter || batch.length > 1 || attempt < maxAttempts || isInterrupted) throw error
      await stop.callHandler(() => deadLetter(parsed(event), error))
      this.#host.deadLetters.add(event.key, error)
    }
  }
}

export function parsed({ key, text, epoch }: ClaimedText): ConsumedEvent {
  const event = JSON.parse(text) as unknown
  return epoch === undefined ? { key, event } : { key, event, epoch }
}
