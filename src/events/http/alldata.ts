import { EventEmitter } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { skerryError } from '../../core/errors.ts'
import type { Answer } from '../peers/storage.ts'
import { exchange } from '../../runtime/http.ts'

// The HTTP protocol of the alldata library: POST to any path. The status is 201 for success, 405 for another method,
// 400 for invalid JSON and 500 for a refusal.

export interface AlldataServerOptions {
  /** The host name to listen on; default `localhost`. */
  readonly hostname?: string | undefined
  /** The port to listen on; default 8080. 0 picks a free one. */
  readonly port?: number | undefined
  /** Size limit of a request body in bytes; larger ones get 413. Default 10 MiB. */
  readonly bodyLimit?: number | undefined
}

/** The destination and HTTP settings of requests that send event replicas to a peer. */
export interface AlldataClientOptions {
  readonly hostname?: string | undefined
  /** The peer's port; default 80. */
  readonly port?: number | undefined
  /** The URL path of requests; default `/`. */
  readonly path?: string | undefined
  /** The HTTP method; default `POST`. */
  readonly method?: string | undefined
  /** Timeout of a request, in milliseconds; default 5,000. */
  readonly timeoutMs?: number | undefined
}

const BODY_LIMIT = 10 * 1024 * 1024
const MAX_REPLY_BYTES = 64 * 1024

/** Sends replicas over HTTP, in the protocol of alldata, the event store that Skerry replaces. */
export class AlldataPeerClient {
  readonly #options: AlldataClientOptions

  constructor(options: AlldataClientOptions = {}) {
    this.#options = { ...options }
  }

  /** Stores an event on the peer, and calls back with the error, if any. */
  _put(options: AlldataClientOptions, key: string, event: unknown, callback: Answer): void {
    const { hostname = 'localhost', port = 80, path = '/' } = { ...this.#options, ...options }
    const { method = 'POST', timeoutMs = 5_000 } = { ...this.#options, ...options }
    const url = new URL(
      path,
      `http://${hostname.includes(':') ? `[${hostname}]` : hostname}:${port}`,
    )
    const body = JSON.stringify({ key, event })
    exchange({ url, method, body, timeoutMs, maxBytes: MAX_REPLY_BYTES }).then(
      ({ status, body }) => callback(status === 201 ? undefined : new Error(`${status} ${body}`)),
      (error: unknown) => callback(error),
    )
  }
}

abstract class AlldataHttpServer<
  Events extends Record<keyof Events, unknown[]>,
> extends EventEmitter<Events> {
  readonly #hostname: string
  readonly #port: number
  readonly #bodyLimit: number
  readonly #server: Server

  constructor(options: AlldataServerOptions = {}) {
    super()
    const { hostname = 'localhost', port = 8080, bodyLimit = BODY_LIMIT } = options
    this.#hostname = hostname
    this.#port = port
    this.#bodyLimit = bodyLimit
    this.#server = createServer((request, response) => {
      this.#serve(request, response).catch(() => response.destroy())
    })
  }

  /** Starts listening. If the port is in use, emits Node's error as an `error` event. */
  listen(callback?: () => void): this {
    this.#server.once('error', (error) => this.failed(error))
    this.#server.listen(this.#port, this.#hostname, callback)
    return this
  }

  close(callback?: (error?: Error) => void): void {
    this.#server.close(callback)
    this.#server.closeIdleConnections()
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  protected abstract accept(body: unknown, callback: Answer): void

  protected abstract failed(error: Error): void

  /**
   * Passes a posted event to the listeners. Calls `callback` with an error if there is no listener, or if one throws.
   * @param emitted emits the event, and returns false if there is no listener
   */
  protected deliver(emitted: () => boolean, callback: Answer): void {
    try {
      if (!emitted()) callback(new Error('nobody listens'))
    } catch (error) {
      callback(error)
      // Emits outside this request, since Node throws an `error` event without a listener.
      setImmediate(() => this.failed(error as Error))
    }
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method !== 'POST') {
      response.writeHead(405, { Allow: 'POST' }).end()
      return
    }
    const text = await this.#read(request)
    if (text === undefined) {
      response.writeHead(413, { connection: 'close' }).end()
      return
    }
    try {
      this.accept(JSON.parse(text), (error) => {
        if (response.writableEnded) return
        response.writeHead(error === undefined || error === null ? 201 : 500).end()
      })
    } catch {
      response.writeHead(400).end()
    }
  }

  async #read(request: IncomingMessage): Promise<string | undefined> {
    const chunks: Buffer[] = []
    let bytes = 0
    for await (const chunk of request as AsyncIterable<Buffer>) {
      bytes += chunk.length
      if (bytes > this.#bodyLimit) return undefined
      chunks.push(chunk)
    }
    return Buffer.concat(chunks).toString('utf8')
  }
}

/** Receives replicas from peers, and emits `_put` for each posted `{"key": …, "event": …}`. */
export class AlldataPeerServer extends AlldataHttpServer<{
  _put: [key: string, event: unknown, callback: Answer]
  error: [error: Error]
}> {
  protected override accept(body: unknown, callback: Answer): void {
    const { key, event } = (body ?? {}) as { key?: unknown; event?: unknown }
    if (typeof key !== 'string' || event === undefined) {
      throw skerryError('JSON_INVALID', 'key and event are expected')
    }
    this.deliver(() => this.emit('_put', key, event, callback), callback)
  }

  protected override failed(error: Error): void {
    this.emit('error', error)
  }
}

/** Receives events from clients, and emits `put` for each posted JSON value. */
export class AlldataServer extends AlldataHttpServer<{
  put: [event: unknown, callback: Answer]
  error: [error: Error]
}> {
  protected override accept(body: unknown, callback: Answer): void {
    this.deliver(() => this.emit('put', body, callback), callback)
  }

  protected override failed(error: Error): void {
    this.emit('error', error)
  }
}
