import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Env } from '../../core/env.ts'

/** Called for each finished response, with the time since the request's headers arrived. */
type Answered = (request: IncomingMessage, response: ServerResponse, elapsedMs: number) => void

/** Tracks unanswered HTTP requests, so that a shutdown can wait for them. */
export class InFlight {
  readonly #env: Env
  readonly #answered: Answered
  /** Holds each response in a slot. A Map would keep removed ones alive until a full garbage collection. */
  readonly #open: (ServerResponse | undefined)[] = []
  readonly #freeSlots: number[] = []
  readonly #waiting: (() => void)[] = []

  constructor(env: Env, answered: Answered) {
    this.#env = env
    this.#answered = answered
  }

  /** Wraps a handler to track each request until its response is finished or aborted. */
  following(handle: RequestListener): RequestListener {
    return (request, response) => {
      const startMs = this.#env.monotonicMs()
      const slot = this.#freeSlots.pop() ?? this.#open.length
      this.#open[slot] = response
      // `close` fires for both finished and aborted responses.
      response.once('close', () => {
        if (response.writableFinished) {
          this.#answered(request, response, this.#env.monotonicMs() - startMs)
        }
        this.#open[slot] = undefined
        this.#freeSlots.push(slot)
        if (this.#isIdle) for (const resolve of this.#waiting.splice(0)) resolve()
      })
      handle(request, response)
    }
  }

  /** Lists the unfinished responses whose headers are already sent. */
  *answers(): Iterable<[ServerResponse, IncomingMessage]> {
    for (const response of this.#open) if (response?.headersSent) yield [response, response.req]
  }

  /** Aborts unfinished requests. A mounted node's requests use connections that its own server doesn't track. */
  abort(): void {
    for (const response of this.#open) response?.destroy()
  }

  /** Resolves when no request is in flight. */
  settled(): Promise<void> {
    if (this.#isIdle) return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  get #isIdle(): boolean {
    return this.#freeSlots.length === this.#open.length
  }
}
