/** The body of a request to the receiver of a webhook or a consumer. */
export interface Message {
  /** Depends only on the content, so a retry, another server and a restored node repeat it. */
  readonly id: string
  readonly body: string
  /** True if the sender splits this message after a time-out. It then gets no extra time for its size. */
  readonly isDivisible?: boolean
}

const MIN_RETRY_AFTER_MS = 1000
const MAX_RETRY_AFTER_MS = 3_600_000

/** A response with another status than 2xx. */
export class ResponseError extends Error {
  readonly status: number
  readonly retryAfterMs: number | undefined

  constructor(status: number, retryAfterMs?: number, responder = 'the receiver') {
    const isRedirect = status >= 300 && status < 400
    super(`${responder} answers ${status}${isRedirect ? ', and redirects are not followed' : ''}`)
    this.status = status
    this.retryAfterMs = retryAfterMs
  }
}

/** The time limit of a request has passed without a response. */
export class ResponseTimeout extends Error {}

/** Returns the pause that a receiver has asked for by `Retry-After`, within limits. */
export function askedPauseMs(error: unknown): number | undefined {
  if (!(error instanceof ResponseError) || error.retryAfterMs === undefined) return undefined
  return Math.min(MAX_RETRY_AFTER_MS, Math.max(MIN_RETRY_AFTER_MS, error.retryAfterMs))
}
