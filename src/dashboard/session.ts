import { type Client, connect } from '../client.ts'
import { DASHBOARD_VERSION as appVersion } from '../core/devices.ts'
import { sessionToken } from '../core/session.ts'
import { watchIdle } from './idle.ts'
import { reasonIn, withReason } from '../core/error-reasons.ts'

/** The node's base URL. It is derived from this script's URL, since the dashboard page is served at several URLs. */
export const NODE_URL = new URL('../../', import.meta.url).href

/** The token's key in `sessionStorage`, which is cleared with the tab and keeps the token out of URLs. */
const TOKEN_ITEM = 'skerry token'

const ANSWER_TIMEOUT_MS = 15_000

/** Matches a token that is valid in an HTTP header. */
const TOKEN = /^[\x21-\x7e]+$/

const PATH_TAKEN = 'An entry is stored at this path already. It was left as it is.'

export class RequestError extends Error {
  /** The node's error code, or `UNREACHED` if there was no response. */
  readonly code: string
  /** The HTTP status; 0 without an answer. */
  readonly status: number

  constructor(code: string, status: number, message: string) {
    super(message)
    this.name = 'RequestError'
    this.code = code
    this.status = status
  }
}

/** Creates the error of a write that was not made, because the entry is no longer as the user saw it. */
export function entryChanged(): RequestError {
  const message = 'Somebody has just changed this entry. Look at their change, then try again.'
  return new RequestError('SKERRY_PRECONDITION_FAILED', 412, message)
}

/** True if the same request may succeed a moment later. */
export function isTransient({ code, status }: RequestError): boolean {
  return code === 'UNREACHED' || status === 408 || status === 429 || status >= 500
}

/** True if the user may not see what was asked for. What was loaded earlier must then leave the screen. */
export function isDenied({ status }: RequestError): boolean {
  return status === 401 || status === 403
}

export interface RequestOptions extends RequestInit {
  /** Timeout in milliseconds; default 15,000. */
  readonly timeoutMs?: number
}

/** Sends the page's requests and opens its WebSocket, with the visitor's token if there is one. */
export class Session {
  token: string | undefined
  #client: Client | undefined
  #cancelIdle: (() => void) | undefined

  constructor(token: string | undefined) {
    this.token = token
  }

  get client(): Client {
    return (this.#client ??= this.#connect())
  }

  /**
   * Starts the client, which renews the signed-in user's token until the session is closed.
   * @param signedOut called after the page has had no input for the lifetime of a token
   */
  keepAlive(signedOut: () => void): void {
    const held = sessionToken(this.token)
    if (held === undefined) return
    this.#client ??= this.#connect()
    this.#cancelIdle = watchIdle(held.expiresMs - held.issuedMs, () => {
      keepToken(undefined)
      signedOut()
    })
  }

  #connect(): Client {
    if (this.token === undefined) return connect(NODE_URL, { appVersion })
    return connect(NODE_URL, {
      appVersion,
      token: this.token,
      onToken: ({ token }) => {
        // A sign-out removes the token a moment before it closes the session.
        if (keptToken() === this.token) keepToken(token)
        this.token = token
      },
    })
  }

  /**
   * Sends a request to the node.
   * @param path relative to the node's base URL, without a leading slash
   * @throws RequestError
   */
  async request(path: string, init: RequestOptions = {}): Promise<Response> {
    const headers = new Headers(init.headers)
    if (this.token !== undefined) headers.set('authorization', `Bearer ${this.token}`)
    const response = await answerOf(new URL(`./${path}`, NODE_URL), { ...init, headers })
    if (response.ok || response.status === 304) return response
    const refusal = await refusalOf(response)
    if (response.status !== 412) throw refusal
    // The node's own message speaks of headers and version ids.
    if (headers.has('if-none-match')) throw new RequestError(refusal.code, 412, PATH_TAKEN)
    throw headers.has('if-match') ? entryChanged() : refusal
  }

  async json<T>(path: string): Promise<T> {
    const response = await this.request(path, { headers: { accept: 'application/json' } })
    return (await bodyOf(response, () => response.json())) as T
  }

  /** Fetches a response as text, so that no JSON parser rounds its numbers. */
  async text(path: string): Promise<string> {
    const response = await this.request(path)
    return bodyOf(response, () => response.text())
  }

  close(): void {
    this.#cancelIdle?.()
    void this.#client?.close()
  }
}

/** Holds the token until a reload, where the browser blocks site data. */
let unsavedToken: string | undefined

export function keptToken(): string | undefined {
  try {
    return unsavedToken ?? sessionStorage.getItem(TOKEN_ITEM) ?? undefined
  } catch {
    return undefined
  }
}

/** Stores the token for this tab, or removes it. Returns false if it has invalid characters. */
export function keepToken(token: string | undefined): boolean {
  if (token !== undefined && !TOKEN.test(token)) return false
  try {
    if (token === undefined) sessionStorage.removeItem(TOKEN_ITEM)
    else sessionStorage.setItem(TOKEN_ITEM, token)
    unsavedToken = undefined
  } catch {
    unsavedToken = token
  }
  return true
}

/**
 * Encodes a path for a URL.
 * @throws RequestError if a segment is empty, `.` or `..`, which would address another resource
 */
export function encodePath(path: string): string {
  if (/(^|\/)\.{0,2}(\/|$)/.test(path)) {
    throw new RequestError('PATH_INVALID', 0, `'${path}' is no path.`)
  }
  return path.split('/').map(encodeURIComponent).join('/')
}

export function requestErrorOf(thrown: unknown): RequestError {
  if (thrown instanceof RequestError) return thrown
  const { code, status, message } = thrown as Partial<RequestError>
  return new RequestError(code ?? 'UNREACHED', status ?? 0, message ?? String(thrown))
}

async function answerOf(url: URL, { timeoutMs, ...init }: RequestOptions): Promise<Response> {
  const timeout = AbortSignal.timeout(timeoutMs ?? ANSWER_TIMEOUT_MS)
  const signal = init.signal ? AbortSignal.any([init.signal, timeout]) : timeout
  try {
    return await fetch(url, { ...init, signal, cache: 'no-store', credentials: 'same-origin' })
  } catch (error) {
    throw unreached(error, init.method === undefined)
  }
}

/** Reads a response body, and turns a broken connection or invalid JSON into a `RequestError`. */
export async function bodyOf<T>(response: Response, read: () => Promise<T>): Promise<T> {
  try {
    return await read()
  } catch (error) {
    if (error instanceof SyntaxError) {
      throw new RequestError('ANSWER_INVALID', response.status, 'The answer is not JSON.')
    }
    throw unreached(error, true)
  }
}

function unreached(error: unknown, isRead: boolean): RequestError {
  const slow = error instanceof DOMException && error.name === 'TimeoutError'
  const why = slow ? 'no answer came in time' : 'the node can not be reached'
  const what = isRead ? 'Not loaded' : 'Not known to be done'
  return new RequestError('UNREACHED', 0, `${what}: ${why}.`)
}

/** Parses an error response. A proxy may have sent it, so any format is accepted. */
async function refusalOf(response: Response): Promise<RequestError> {
  const { status, statusText } = response
  try {
    const { code, message, reason } = (await response.json()) as Record<string, unknown>
    if (typeof code === 'string' && typeof message === 'string') {
      return withReason(reasonIn({ reason }), new RequestError(code, status, message))
    }
  } catch {
    // The body is not JSON, so only the status is reported.
  }
  return new RequestError(`HTTP ${status}`, status, statusText || 'The request was refused.')
}
