import type { Hello } from '../core/protocol/greeting.ts'
import { requestJson } from '../core/protocol/requests.ts'
import { clientError, type ClientError, errorIn } from './error.ts'
import type { UserScope } from './identity.ts'
import type { Platform } from './platform.ts'

const MAX_WAITING = 1000

const UNSENT_TIMEOUT_MS = 30_000

/** Returns an error if the node with this greeting must not get a request. */
type NodeCheck = (hello: Hello) => ClientError | undefined

interface Waiting {
  readonly scope: UserScope
  readonly text: string
  /** True if the request is idempotent. */
  readonly repeatable: boolean
  readonly check: NodeCheck | undefined
  sent: boolean
  resolve(result: string): void
  reject(error: ClientError): void
  cancel?: () => void
}

/** Matches requests and responses by id, and queues requests while there is no connection. */
export class Requests {
  readonly #platform: Platform
  readonly #send: (text: string) => boolean
  #waiting = new Map<number, Waiting>()
  readonly #nextId: () => number
  /** Returns the greeting of the present connection, if there is one. */
  readonly #hello: () => Hello | undefined

  /** `send` passes one message to the node, and returns false if there is no connection. */
  constructor(
    platform: Platform,
    send: (text: string) => boolean,
    nextId: () => number,
    hello: () => Hello | undefined,
  ) {
    this.#hello = hello
    this.#platform = platform
    this.#send = send
    this.#nextId = nextId
  }

  /**
   * Sends a request to the server, or queues the request until there is a connection.
   * @param fields the request's JSON fields as text, without the braces and the `id`
   * @param check asked just before the request is sent, since it may wait for a connection to any node
   * @returns the result, as JSON text
   */
  ask(scope: UserScope, fields: string, repeatable: boolean, check?: NodeCheck): Promise<string> {
    if (!repeatable && scope.state === 'ended') return Promise.reject(clientError('USER_CHANGED'))
    if (!repeatable && scope.newest.isSignedOut) return Promise.reject(clientError('SIGNED_OUT'))
    if (this.#waiting.size >= MAX_WAITING) {
      return Promise.reject(clientError('CLIENT_BUSY', MAX_WAITING))
    }
    const id = this.#nextId()
    const text = requestJson(id, fields)
    return new Promise((resolve, reject) => {
      const waiting = { scope, text, repeatable, check, sent: false, resolve, reject }
      this.#waiting.set(id, waiting)
      this.#trySend(id, waiting)
      if (!waiting.sent && this.#waiting.has(id)) this.#queue(id, waiting)
      scope.identified?.catch((error: ClientError) => this.#failIfUnsent(id, error))
    })
  }

  /** Resolves or rejects the pending request `id`. `fields` holds the response's fields as JSON text. */
  answer(id: number, fields: ReadonlyMap<string, string>): void {
    const waiting = this.#waiting.get(id)
    if (waiting === undefined) return
    this.#waiting.delete(id)
    // V8 keeps removed items of a map in memory while others are added. That took a quarter of the client's time.
    if (this.#waiting.size === 0) this.#waiting = new Map()
    waiting.cancel?.()
    const error = fields.get('error')
    if (error === undefined) waiting.resolve(fields.get('result') ?? 'null')
    else waiting.reject(errorIn(error))
  }

  get areWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /** True if every unanswered request could be sent again. */
  get areRepeatable(): boolean {
    return [...this.#waiting.values()].every(({ repeatable }) => repeatable)
  }

  /** Sends the queued requests that may go out now, and fails the unsent writes of users who have gone. */
  flush(): void {
    for (const [id, waiting] of this.#waiting) {
      if (!waiting.repeatable && waiting.scope.state === 'ended') this.#failIfUnsent(id)
      else if (!waiting.repeatable && waiting.scope.newest.isSignedOut)
        this.#failIfUnsent(id, clientError('SIGNED_OUT'))
      else this.#trySend(id, waiting)
    }
  }

  /**
   * Handles a lost connection. Requests in flight are queued again if they are idempotent, and fail otherwise.
   * @param offline true to also fail the requests that were still waiting to be sent
   */
  lost(offline: boolean): void {
    for (const [id, waiting] of this.#waiting) {
      if (!waiting.sent) {
        if (offline) this.#failIfUnsent(id)
      } else if (waiting.repeatable) this.#queue(id, waiting)
      else this.#fail(id, clientError('CONNECTION_LOST'))
    }
  }

  close(reason: ClientError): void {
    for (const id of this.#waiting.keys()) this.#fail(id, reason)
  }

  /** A read continues under the next user. A write would get that user's name and permissions. */
  #trySend(id: number, waiting: Waiting): void {
    const { state } = waiting.scope
    if (waiting.sent || (waiting.repeatable ? state === 'pending' : state !== 'current')) return
    if (waiting.check) {
      const hello = this.#hello()
      if (hello === undefined) return
      const error = waiting.check(hello)
      if (error) return this.#fail(id, error)
    }
    waiting.sent = this.#send(waiting.text)
  }

  /** Marks a request as waiting to be sent, and fails it if it is still unsent after `UNSENT_TIMEOUT_MS`. */
  #queue(id: number, waiting: Waiting): void {
    waiting.sent = false
    waiting.cancel?.()
    waiting.cancel = this.#platform.after(UNSENT_TIMEOUT_MS, () => this.#failIfUnsent(id))
  }

  #failIfUnsent(id: number, error?: ClientError): void {
    if (this.#waiting.get(id)?.sent === false) {
      this.#fail(id, error ?? clientError('OFFLINE', 'the request was not sent'))
    }
  }

  #fail(id: number, error: ClientError): void {
    const waiting = this.#waiting.get(id)!
    this.#waiting.delete(id)
    waiting.cancel?.()
    waiting.reject(error)
  }
}
