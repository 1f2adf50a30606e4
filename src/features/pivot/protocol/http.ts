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

/** The HTTP client for calling other servers of the pivot protocol. It never follows redirects. */
export interface HttpClient {
  /** Sends a request. Rejects unless a complete response arrives, whatever its status. */
  request(request: HttpRequest): Promise<HttpAnswer>
  /**
   * Returns an id for the running process of the Go server at `url`; undefined if unknown. An unchanged id proves that
   * the server has not restarted. A changed one proves that it has, unless either id begins with `~`.
   */
  processAt?(url: string): Promise<string | undefined>
  /** Aborts the requests in flight, and closes the client. */
  close(): Promise<void>
}

/** Begins the id of a process that may also change when only the connection was lost. */
export const FLEETING = '~'

/** Timeout of a pull or push request, the same as in the Go library pivot. */
export const REQUEST_TIMEOUT_MS = 30_000

/** Timeout of a notification or health check. */
export const NOTIFY_TIMEOUT_MS = 5000

/** Size limit of a response with a list of entries. */
export const MAX_LIST_BYTES = 256 * 1024 * 1024

/** Size limit of a response that is not a list of entries. */
export const MAX_ANSWER_BYTES = 64 * 1024

/** The HTTP header that names the sender of a write, as `host:port`. */
export const ORIGINATOR_HEADER = 'x-pivot-originator'

export interface Caller {
  readonly address: string
  /**
   * True if the caller is a Skerry node, false if it is a legacy Go server. Only Skerry nodes accept all valid paths
   * and can pull changes incrementally.
   */
  readonly isSkerry: boolean
}

export const LOCAL_CALLER: Caller = { address: '', isSkerry: true }

export const SKERRY_AGENT = 'skerry'

/**
 * True if a request comes from Skerry, judged by its User-Agent. Older Skerry releases send none; Go servers always
 * send one.
 */
export function isSkerryAgent(userAgent: string | undefined): boolean {
  return userAgent === undefined || userAgent === SKERRY_AGENT
}
