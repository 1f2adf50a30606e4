export interface HttpRequest {
  readonly method: 'GET' | 'POST' | 'DELETE'
  /** An absolute `http:` or `https:` URL. */
  readonly url: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  readonly timeoutMs: number
  /** Size limit of the response; a longer one fails the request. */
  readonly maxBytes: number
}

export interface HttpAnswer {
  readonly status: number
  readonly body: string
}

/** The HTTP client for calling pivot peers. It never follows redirects. */
export interface HttpClient {
  /** Sends a request. Rejects unless a complete response arrives, whatever its status. */
  request(request: HttpRequest): Promise<HttpAnswer>
  /**
   * Identifies the running process of the Go server at a base URL. An unchanged name proves that the server has not
   * restarted. Undefined if unknown, as when this method is omitted.
   */
  processAt?(url: string): Promise<string | undefined>
  /** Aborts the requests in flight, and closes the client. */
  close(): Promise<void>
}

/** Timeout of most requests, the same as in the Go library. */
export const REQUEST_TIMEOUT_MS = 30_000

/** Timeout of a notification or health check. */
export const NOTIFY_TIMEOUT_MS = 5000

/** Size limit of a response with a list of entries. */
export const MAX_LIST_BYTES = 256 * 1024 * 1024

/** Size limit of any other response. */
export const MAX_ANSWER_BYTES = 64 * 1024

/** Names the node that sends a write, as `host:port`. */
export const ORIGINATOR_HEADER = 'x-pivot-originator'

export interface Caller {
  readonly address: string
  /** True for Skerry nodes, which accept every path and can fetch deltas instead of full lists. */
  readonly isSkerry: boolean
}

export const LOCAL_CALLER: Caller = { address: '', isSkerry: true }

export const SKERRY_AGENT = 'skerry'

/** Recognises Skerry by its User-Agent. Earlier releases send none, while Go always sends one. */
export function isSkerryAgent(userAgent: string | undefined): boolean {
  return userAgent === undefined || userAgent === SKERRY_AGENT
}
