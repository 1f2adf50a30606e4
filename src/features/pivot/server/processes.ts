import { randomUUID } from 'node:crypto'
import type { SecureContextOptions } from 'node:tls'
import { WebSocket } from 'ws'
import { proxyAgent } from '../../../runtime/proxy.ts'
import { FLEETING } from '../protocol/http.ts'
import type { PeerHeaders } from '../../../server/trust/credentials.ts'

const ANSWER_LIMIT_MS = 2000

/**
 * A path that nobody writes on a Go server. The version that the server reports for it is the time of its first
 * subscription, so it identifies the process. Since May 2026, ooo forgets it when the last subscriber leaves.
 */
const QUIET_PATH = '/skerry/process'

/**
 * The WebSocket path at which a Go server streams its time. It is the fallback for detecting restarts: while a
 * subscription stays open, the server has not restarted.
 */
const CLOCK_PATH = '/'

const VERSION = /^\{"snapshot":true,"version":"([0-9a-f]{1,16})"/

/** Size limit of a WebSocket message from the Go server. Only short ones are expected. */
const MAX_MESSAGE_BYTES = 64 * 1024

export interface SocketCredentials {
  /** True to use the proxy of the environment, if that is turned on. */
  readonly mayProxy?: boolean
  readonly headersFor?: PeerHeaders | undefined
  readonly tls?: (() => SecureContextOptions) | undefined
}

interface Contact {
  readonly socket: WebSocket
  readonly name: string
}

/**
 * Detects restarts of Go servers by giving each server process an id. The id is the version number that the server
 * reports for a path that never changes. If it reports none, the id is random, and lasts as long as a WebSocket to the
 * server stays open.
 */
export class ProcessNames {
  readonly #credentials: SocketCredentials
  readonly #contacts = new Map<string, Contact>()
  /** A path to which nobody else subscribes, to see whether a server forgets versions. */
  readonly #ownPath = `${QUIET_PATH}/${randomUUID().slice(0, 8)}`
  #closed = false

  constructor(credentials: SocketCredentials) {
    this.#credentials = credentials
  }

  /** Returns an id of the server process at this URL, as `HttpClient.processAt` describes. */
  async nameOf(url: string): Promise<string | undefined> {
    const known = this.#contacts.get(url)
    if (known !== undefined && (await answers(known.socket))) return known.name
    this.#drop(url)
    const contact = await this.#connect(url)
    if (contact === undefined) return undefined
    this.#drop(url)
    this.#contacts.set(url, contact)
    if (!this.#closed) return contact.name
    this.#drop(url)
    return undefined
  }

  close(): void {
    this.#closed = true
    for (const url of this.#contacts.keys()) this.#drop(url)
  }

  async #connect(url: string): Promise<Contact | undefined> {
    const first = await this.#glance(url)
    const isLasting = first !== undefined && first === (await this.#glance(url))
    const quiet = await this.#open(url, QUIET_PATH)
    if (quiet !== undefined && isLasting) return quiet
    const contact = quiet ?? (await this.#open(url, CLOCK_PATH))
    return contact && { socket: contact.socket, name: FLEETING + contact.name }
  }

  /** Reads the version of this node's own path, and waits until the server has ended the subscription. */
  async #glance(url: string): Promise<string | undefined> {
    const { socket, name } = (await this.#open(url, this.#ownPath)) ?? {}
    if (socket?.readyState !== WebSocket.OPEN) return undefined
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        resolve(undefined)
        socket.terminate()
      }, ANSWER_LIMIT_MS)
      socket.once('close', () => {
        clearTimeout(timer)
        resolve(name)
      })
      socket.close()
    })
  }

  #drop(url: string): void {
    this.#contacts.get(url)?.socket.terminate()
    this.#contacts.delete(url)
  }

  /** Opens a WebSocket to a Go server and awaits its first message. Undefined on a timeout or refusal. */
  async #open(base: string, path: string): Promise<Contact | undefined> {
    const { headersFor, tls, mayProxy } = this.#credentials
    const url = base + path
    const address = new URL(url.replace(/^http/, 'ws'))
    const agent = mayProxy ? await proxyAgent(address) : undefined
    if (this.#closed) return undefined
    const socket = new WebSocket(address, {
      ...tls?.(),
      agent,
      headers: { ...headersFor?.({ url, method: 'GET', path }) },
      handshakeTimeout: ANSWER_LIMIT_MS,
      maxPayload: MAX_MESSAGE_BYTES,
      perMessageDeflate: false,
    })
    return new Promise((resolve) => {
      const timer = setTimeout(() => socket.terminate(), 2 * ANSWER_LIMIT_MS)
      socket.once('message', (message: Buffer) => {
        clearTimeout(timer)
        const version = VERSION.exec(message.toString('utf8'))?.[1]
        const isNamed = version !== undefined || path === CLOCK_PATH
        if (!isNamed) socket.terminate()
        resolve(isNamed ? { socket, name: version ?? randomUUID() } : undefined)
      })
      // The `close` event follows every error.
      socket.on('error', () => undefined)
      socket.once('close', () => {
        clearTimeout(timer)
        resolve(undefined)
      })
    })
  }
}

/** True if the process at the other end still answers. */
function answers(socket: WebSocket): Promise<boolean> {
  if (socket.readyState !== WebSocket.OPEN) return Promise.resolve(false)
  return new Promise((resolve) => {
    const done = (isThere: boolean) => (): void => {
      clearTimeout(timer)
      socket.off('pong', there)
      socket.off('close', gone)
      resolve(isThere)
    }
    const there = done(true)
    const gone = done(false)
    const timer = setTimeout(gone, ANSWER_LIMIT_MS)
    socket.once('pong', there)
    socket.once('close', gone)
    socket.ping()
  })
}
