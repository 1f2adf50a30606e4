import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Env } from '../../core/env.ts'

/** Called for each finished response, with the time since the request's headers arrived. */
type Answered = (request: IncomingMessage, response: ServerResponse, elapsedMs: number) => void

/** Tracks unanswered HTTP requests, so that a shutdown can wait for them. */
export class InFlight {
  readonly #env: Env
  readonly #answered: Answered
  readonly #open = new Map<ServerResponse, IncomingMessage>()
  readonly #waiting: (() => void)[] = []

  constructor(env: Env, answered: Answered) {
    this.#env = env
    this.#answered = answered
  }

  /** Wraps a handler to track each request until its response is finished or aborted. */
  following(handle: RequestListener): RequestListener {
    return (request, response) => {
      const startMs = this.#env.monotonicMs()
      this.#open.set(response, request)
      // `close` fires once, for both finished and aborted responses.
      response.on('close', () => {
        if (response.writableFinished) {
          this.#answered(request, response, this.#env.monotonicMs() - startMs)
        }
        this.#open.delete(response)
        if (this.#open.size === 0) for (const resolve of this.#waiting.splice(0)) resolve()
      })
      handle(request, response)
    }
  }

  /** Lists the unfinished responses whose headers are already sent. */
  *answers(): Iterable<[ServerResponse, IncomingMessage]> {
    for (const answer of this.#open) if (answer[0].headersSent) yield answer
  }

  /** Resolves when no request is in flight. */
  settled(): Promise<void> {
    if (this.#open.size === 0) return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push(resolve))
  }
}
