/** One request to a peer. */
export interface HttpRequest {
  readonly method: 'GET' | 'POST' | 'DELETE'
  /** Absolute, `http:` or `https:`. */
  readonly url: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  /** Timeout of the whole exchange. */
  readonly timeoutMs: number
  /** Size limit of the response; a longer one fails the request. */
  readonly maxBytes: number
}

/** A peer's response, of any status. */
export interface HttpAnswer {
  readonly status: number
  readonly body: string
}

/** The HTTP client for calling pivot peers. It never follows redirects. */
export interface HttpClient {
  /** Rejects if no whole answer comes. */
  request(request: HttpRequest): Promise<HttpAnswer>
  /**
   * Identifies the running process of the ooo server at a base address. An unchanged name proves that the server has
   * not restarted. Undefined if unknown, as when this method is omitted.
   */
  processAt?(url: string): Promise<string | undefined>
  /** Aborts the requests in flight; no further ones follow. */
  close(): Promise<void>
}

/** Timeout of most requests, as in pivot's own client. */
export const EXCHANGE_LIMIT_MS = 30_000

/** Timeout of a notification or health check. */
export const TRIGGER_LIMIT_MS = 5000

/** The longest answer that holds a list of entries. */
export const MAX_LIST_BYTES = 256 * 1024 * 1024

/** The longest answer of any other kind. */
export const MAX_ANSWER_BYTES = 64 * 1024

/** Says which node a write comes from, as `host:port`. */
export const ORIGINATOR_HEADER = 'x-pivot-originator'
