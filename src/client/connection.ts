import { backoffSpanMs } from '../core/backoff.ts'
import { Joining, separated } from '../core/joined.ts'
import { membersIn } from '../core/json.ts'
import { clientError, ClientError } from './error.ts'
import type { LeaderStanding } from '../core/fleet/report.ts'
import type { Rights } from './status.ts'
import {
  after,
  type EventSource,
  globals,
  randomHex,
  type SocketClass,
  type SocketLike,
} from './platform.ts'

const CONNECT_TIMEOUT_MS = 10_000

/** The time to wait for the app's access token. After that, the client opens the last user's offline storage. */
const TOKEN_WAIT_MS = 2000

/** The time without any message from the node after which the client sends a ping. */
const IDLE_MS = 25_000
const PING_TIMEOUT_MS = 8000

/** Size limit of an incoming message: the longest string that V8 supports. It overrides the 100 MiB limit of `ws`. */
const MAX_MESSAGE_BYTES = 2 ** 29 - 24

const OPEN = 1

/** The node's first message on a connection. */
export interface Hello {
  readonly node: string
  readonly epoch: string
  readonly maxClockDriftMs: number
  /** The name of the authenticated user; empty if anonymous. Nodes of release 0.1.0 omit it. */
  readonly principal?: string
  /** True if the node accepts several requests in one message. */
  readonly joins?: boolean
  /** True if the node supports batch writes and counter increments (`add`). */
  readonly batches?: boolean
  /** The access rights of the client's token; omitted by nodes of older releases. */
  readonly rights?: Rights
  readonly leader?: LeaderStanding
  /** True if the node supports conditions, ordering and paging when listing entries. */
  readonly finds?: boolean
  /** True if the node accepts a client's reports that it has applied a configuration entry. */
  readonly receipts?: boolean
  /** The node's clock, in nanoseconds since the Unix epoch. */
  readonly time: bigint
}

export interface ConnectionUser {
  /** Called before each connection attempt. `token` is empty if none is set, undefined if it is unavailable. */
  identified(token: string | undefined): void
  opened(hello: Hello): void
  message(id: number, body: string): void
  /** Called when the connection is lost; a retry follows. */
  lost(reason: ClientError): void
  /** Called when the node refuses the token; the retry fetches the token again. */
  refused(reason: ClientError): void
}

export interface Target {
  /** The URL of the node's live socket: `ws://…/_skerry/live`. */
  readonly url: string
  readonly token: (() => string | Promise<string>) | undefined
  readonly WebSocket: SocketClass
}

/** The socket to a node. It reconnects with jittered backoff, or at once when the device or browser tab wakes up. */
export class Connection {
  readonly #target: Target
  readonly #user: ConnectionUser
  readonly #unwatchPage: () => void
  #socket: SocketLike | undefined
  #online = false
  /** Joins the requests of one event-loop turn into one message; undefined if the node does not support that. */
  #joiner: Joining | undefined
  #retries = 0
  #frozen = false
  #closed = false
  #dialing = false
  #cancelTimer: () => void = () => undefined
  /** The authentication error, while the node refuses the token. */
  #refusal: ClientError | undefined

  constructor(target: Target, user: ConnectionUser) {
    this.#target = target
    this.#user = user
    this.#unwatchPage = watchLifecycle(
      () => this.#freeze(),
      () => this.#wake(),
    )
    void this.#dial()
  }

  /** Sends a message; returns false if there is no connection. */
  send(text: string): boolean {
    if (!this.#online || this.#socket?.readyState !== OPEN) return false
    const joining = this.#joiner
    // Flush in a microtask, after the other requests of this tick.
    if (joining?.isEmpty) void Promise.resolve().then(() => joining.flush())
    if (joining === undefined) this.#socket.send(text)
    else joining.add(text)
    return true
  }

  /** Closes the connection, if it is open, and reconnects after a short delay. */
  renew(): void {
    if (this.#online) this.#reconnectLater()
  }

  close(): void {
    this.#joiner?.flush()
    this.#closed = true
    this.#unwatchPage()
    this.#drop()
  }

  async #dial(): Promise<void> {
    if (this.#dialing) return
    this.#dialing = true
    this.#cancelTimer()
    // Reads from local storage must not wait for a slow token.
    const cancel = after(TOKEN_WAIT_MS, () => this.#user.identified(undefined))
    try {
      const token = await this.#target.token?.()
      this.#user.identified(token ?? '')
      if (this.#closed || this.#frozen || this.#socket !== undefined) return
      this.#open(token)
    } catch {
      // The token callback failed, or the browser forbids the address: retry later.
      this.#user.identified(undefined)
      this.#reconnectLater()
    } finally {
      cancel()
      this.#dialing = false
    }
  }

  #open(token: string | undefined): void {
    const { url, WebSocket } = this.#target
    // A subprotocol can't hold `/` or `=`. Escaping is safe, since tokens have no percent sign.
    const offered = token?.replace(/[/=]/g, encodeURIComponent)
    const socket = new WebSocket(url, offered === undefined ? [] : ['bearer', offered], {
      maxPayload: MAX_MESSAGE_BYTES,
      // Masks keep browser scripts from forging HTTP requests. This JSON has no raw line ends, so a
      // mask would only cost time.
      generateMask: (mask) => mask.fill(0),
    })
    this.#socket = socket
    const current = (run: () => void) => () => {
      if (this.#socket === socket) run()
    }
    const lost = current(() => {
      if (!this.#online) void this.#checkToken(token)
      this.#reconnectLater()
    })
    socket.addEventListener('error', lost)
    socket.addEventListener('close', lost)
    socket.addEventListener('message', (event) => {
      if (this.#socket !== socket) return
      this.#resetIdleTimer()
      for (const text of separated(String((event as { data: unknown }).data))) {
        if (this.#socket === socket) this.#receive(text)
      }
    })
    this.#cancelTimer = after(CONNECT_TIMEOUT_MS, lost)
  }

  /** Checks over HTTP whether authentication failed, since WebSockets hide the reason of a refusal. */
  async #checkToken(token: string | undefined): Promise<void> {
    const headers: Record<string, string> =
      token === undefined ? {} : { authorization: `Bearer ${token}` }
    const signal = AbortSignal.timeout(CONNECT_TIMEOUT_MS)
    const answer = await globals
      .fetch?.(this.#target.url.replace('ws', 'http'), { headers, signal })
      // A network failure is reported already.
      .catch(() => undefined)
    if (this.#online || this.#closed || answer === undefined) return
    this.#refusal = answer.status === 401 ? (this.#refusal ?? unauthenticated()) : undefined
    if (this.#refusal !== undefined) this.#user.refused(this.#refusal)
  }

  #receive(message: string): void {
    const end = message.indexOf('\n')
    const id = Number(message.slice(0, end))
    const body = message.slice(end + 1)
    if (this.#online) {
      this.#user.message(id, body)
      return
    }
    const members = membersIn(body)
    const hello = JSON.parse(members.get('hello')!) as Omit<Hello, 'time'>
    this.#online = true
    const socket = this.#socket!
    this.#joiner = hello.joins ? new Joining((text) => socket.send(text)) : undefined
    this.#refusal = undefined
    this.#retries = 0
    this.#user.opened({ ...hello, time: BigInt(members.get('time')!) })
  }

  #resetIdleTimer(): void {
    this.#cancelTimer()
    this.#cancelTimer = after(IDLE_MS, () => this.#ping())
  }

  #ping(): void {
    this.#cancelTimer()
    this.#cancelTimer = after(PING_TIMEOUT_MS, () => this.#reconnectLater())
    if (!this.send('{"id":0,"op":"ping"}')) this.#reconnectLater()
  }

  /** Pings the server, or reconnects if disconnected. Called when the web page resumes or the network changes. */
  #wake(): void {
    this.#frozen = false
    if (this.#online) {
      this.#ping()
    } else if (globals.navigator?.onLine !== false) {
      // A pending attempt may have begun offline, so reset the backoff in case it fails.
      this.#retries = 0
      if (this.#socket === undefined) void this.#dial()
    }
  }

  #freeze(): void {
    this.#frozen = true
    this.#reconnectLater()
  }

  #reconnectLater(): void {
    this.#drop()
    if (this.#closed) return
    if (!this.#frozen) {
      this.#cancelTimer = after(retryDelayMs(this.#retries++), () => void this.#dial())
    }
    this.#user.lost(this.#refusal ?? clientError('CLIENT_UNREACHED', this.#target.url))
  }

  #drop(): void {
    const socket = this.#socket
    this.#socket = undefined
    this.#online = false
    this.#cancelTimer()
    socket?.close()
  }
}

function unauthenticated(): ClientError {
  const message = 'the node needs a token that is valid; sign in again'
  return new ClientError({ code: 'SKERRY_UNAUTHENTICATED', status: 401, message })
}

/** Computes a backoff with full jitter, so that clients don't reconnect in step. */
function retryDelayMs(tries: number): number {
  return (backoffSpanMs(tries) * Number.parseInt(randomHex(8), 16)) / 2 ** 32
}

/** Listens to the page lifecycle and network events of a browser. Returns a function that stops listening. */
function watchLifecycle(frozen: () => void, resumed: () => void): () => void {
  const { document } = globals
  const window = globals.addEventListener === undefined ? undefined : (globals as EventSource)
  const resumedIfVisible = (): void => {
    if (document?.visibilityState !== 'hidden') resumed()
  }
  const followed: [EventSource | undefined, string, () => void][] = [
    [document, 'freeze', frozen],
    [document, 'resume', resumed],
    [document, 'visibilitychange', resumedIfVisible],
    // An open socket keeps a page out of the back/forward cache.
    [window, 'pagehide', frozen],
    [window, 'pageshow', resumed],
    [window, 'online', resumed],
    [window, 'offline', resumed],
  ]
  for (const [source, type, run] of followed) source?.addEventListener(type, run)
  return () => {
    for (const [source, type, run] of followed) source?.removeEventListener(type, run)
  }
}
