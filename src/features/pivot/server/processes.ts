import { randomUUID } from 'node:crypto'
import type { SecureContextOptions } from 'node:tls'
import { WebSocket } from 'ws'
import type { PeerHeaders } from '../../../server/trust/credentials.ts'

const ANSWER_LIMIT_MS = 2000

/** A path that is never written. A Go server reports the same version for it until the process ends. */
const QUIET_PATH = '/skerry/process'

/** The path of a Go server's clock, a fallback for servers that refuse unknown paths. */
const CLOCK_PATH = '/'

const VERSION = /^\{"snapshot":true,"version":"([0-9a-f]{1,16})"/

/** Size limit of a message, enough for the response at {@link QUIET_PATH}. */
const MAX_MESSAGE_BYTES = 64 * 1024

export interface SocketCredentials {
  readonly headersFor?: PeerHeaders | undefined
  readonly tls?: (() => SecureContextOptions) | undefined
}

interface Contact {
  readonly socket: WebSocket
  readonly name: string
}

/**
 * Identifies the running process of a Go server, to detect restarts. The version of an unwritten path is the time of
 * its first subscription in that process. If only the clock path is open, a random name lasts as long as the
 * connection.
 */
export class ProcessNames {
  readonly #credentials: SocketCredentials
  readonly #contacts = new Map<string, Contact>()

  constructor(credentials: SocketCredentials) {
    this.#credentials = credentials
  }

  /** The name of the process now at the address; undefined if unknown. */
  async nameOf(url: string): Promise<string | undefined> {
    const known = this.#contacts.get(url)
    if (known !== undefined && (await answers(known.socket))) return known.name
    this.#drop(url)
    const contact = (await this.#open(url, QUIET_PATH)) ?? (await this.#open(url, CLOCK_PATH))
    if (contact === undefined) return undefined
    this.#drop(url)
    this.#contacts.set(url, contact)
    return contact.name
  }

  close(): void {
    for (const url of this.#contacts.keys()) this.#drop(url)
  }

  #drop(url: string): void {
    this.#contacts.get(url)?.socket.terminate()
    this.#contacts.delete(url)
  }

  /** Connects and waits for the first message; undefined on a timeout or refusal. */
  #open(base: string, path: string): Promise<Contact | undefined> {
    const { headersFor, tls } = this.#credentials
    const url = base + path
    const socket = new WebSocket(url.replace(/^http/, 'ws'), {
      ...tls?.(),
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
