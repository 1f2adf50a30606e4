import { Emitter, type Listener } from '../../core/emitter.ts'
import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'

/** Limit of buffered events for each `for await` loop. */
const BUFFER_MAX = 10_000

type Typed = { readonly type: string }
/** Narrows the union `E` to the events of type `T`. */
type OfType<E extends Typed, T extends E['type']> = E extends { readonly type: infer U }
  ? T extends U
    ? E & { readonly type: T }
    : never
  : never
type ByType<E extends Typed> = { readonly [T in E['type']]: [event: OfType<E, T>] }

/**
 * Emits typed events to listeners and `for await` loops. If a listener throws, the error is emitted as an `error`
 * event. Unlike in Node, an unheard `error` event is ignored.
 */
export class EventStream<E extends Typed> extends Emitter<ByType<E>> {
  readonly #asError: (error: unknown) => E
  readonly #readers = new Set<Reader<E>>()
  #isClosed = false

  constructor(env: Pick<Env, 'setTimer'>, asError: (error: unknown) => E) {
    super(env)
    this.#asError = asError
  }

  /** Subscribes `listener` to an event type. Adding the same listener again has no effect. */
  override on<T extends E['type']>(type: T, listener: Listener<ByType<E>[T]>): this {
    return this.listeners(type).includes(listener) ? this : super.on(type, listener)
  }

  /**
   * Iterates over all further events, until the stream ends.
   *
   * @throws SKERRY_EVENTS_OVERRUN while reading, if more than 10,000 events are unread
   */
  events(): AsyncIterableIterator<E> {
    const reader = new Reader<E>(() => this.#readers.delete(reader))
    this.#readers.add(reader)
    if (this.#isClosed) reader.end()
    return reader
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<E> {
    return this.events()
  }

  protected publish(event: E): void {
    for (const reader of this.#readers) reader.push(event)
    const type: E['type'] = event.type
    this.emit(type, event as OfType<E, typeof type>)
  }

  protected override listenerFailed(type: E['type'], error: unknown): void {
    // Rethrows the failure of an error listener, since another `error` event would loop.
    if (type === 'error') super.listenerFailed(type, error)
    else this.publish(this.#asError(error))
  }

  /** Ends every `for await` loop once it has read its buffered events. */
  protected close(): void {
    this.#isClosed = true
    for (const reader of this.#readers) reader.end()
  }
}

class Reader<E> implements AsyncIterableIterator<E> {
  readonly #detach: () => void
  readonly #buffer: E[] = []
  #wake: (() => void) | undefined
  #ended = false
  #overrun = false

  constructor(detach: () => void) {
    this.#detach = detach
  }

  push(event: E): void {
    // Buffer nothing after a lost event, so that the loop fails exactly at the gap.
    this.#overrun ||= this.#buffer.length === BUFFER_MAX
    if (!this.#overrun) this.#buffer.push(event)
    this.#wake?.()
  }

  end(): void {
    this.#ended = true
    this.#detach()
    this.#wake?.()
  }

  async next(): Promise<IteratorResult<E, undefined>> {
    for (;;) {
      const event = this.#buffer.shift()
      if (event !== undefined) return { done: false, value: event }
      if (this.#overrun) {
        this.end()
        throw skerryError('EVENTS_OVERRUN', BUFFER_MAX)
      }
      if (this.#ended) return { done: true, value: undefined }
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
  }

  async return(): Promise<IteratorResult<E, undefined>> {
    this.end()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }
}
