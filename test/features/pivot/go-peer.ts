import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'
import { WebSocketServer } from 'ws'
import {
  GoServer,
  type GoServerOptions,
  type PeerRequest,
} from '../../../src/sim/replacement/go-server.ts'
import { type HttpAnswer, ORIGINATOR_HEADER } from '../../../src/features/pivot/protocol/http.ts'

/** The configuration of a {@link GoPeer}. */
export interface GoPeerOptions extends GoServerOptions {
  /** How far its clock is off, in ms. */
  readonly clockOffsetMs?: number
  /** Which of its sockets are open to others. `clock` is a server with `Static`. Default: all. */
  readonly sockets?: 'all' | 'clock' | 'none'
  /** True to forget the version of a path when its last subscriber leaves, as ooo does since May 2026. */
  readonly forgetsVersions?: boolean
}

/**
 * The model of a Go server on real sockets. As every ooo server, it tells the time at `/`, and the version of each path
 * that is subscribed to.
 */
export class GoPeer extends GoServer {
  readonly requests: string[] = []
  /** What it answers instead of doing anything: a status for each request that begins so. */
  readonly broken = new Map<string, { status: number; body: string }>()
  readonly #options: GoPeerOptions
  #server: Server | undefined
  #sockets: WebSocketServer | undefined
  #port = 0
  /** The versions of paths without writes: the time of their first subscription in this process. */
  readonly #versions = new Map<string | undefined, { time: bigint; subscribers: number }>()

  constructor(options: GoPeerOptions) {
    super(options)
    this.#options = options
  }

  /** One that serves on a free port until the test ends. */
  static async start(options: GoPeerOptions): Promise<GoPeer> {
    const peer = new GoPeer(options)
    await peer.listen()
    onTestFinished(() => peer.stop())
    return peer
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`
  }

  get url(): string {
    return `http://${this.address}`
  }

  /** Serves, at the port it had before. */
  async listen(): Promise<void> {
    this.#server = createServer((request, response) => {
      this.#serve(request, response).catch((error: unknown) => {
        response.writeHead(500).end(String(error))
      })
    })
    this.#offerSockets(this.#server)
    await once(this.#server.listen(this.#port, '127.0.0.1'), 'listening')
    this.#port = (this.#server.address() as AddressInfo).port
  }

  /** Nobody reaches it; its memory stays. */
  async stop(): Promise<void> {
    const server = this.#server
    this.#server = undefined
    if (server === undefined) return
    server.closeAllConnections()
    for (const socket of this.#sockets?.clients ?? []) socket.terminate()
    await new Promise((resolve) => server.close(resolve))
  }

  /** All in memory is gone, as after a restart. */
  forget(): void {
    this.entries.clear()
    this.deletes.clear()
    this.#versions.clear()
    for (const socket of this.#sockets?.clients ?? []) socket.terminate()
  }

  #offerSockets(server: Server): void {
    const { sockets = 'all' } = this.#options
    if (sockets === 'none') return
    this.#sockets = new WebSocketServer({
      server,
      verifyClient: ({ req }: { req: IncomingMessage }) =>
        req.url === '/' || (sockets === 'all' && !req.url!.startsWith('/_')),
    })
    this.#sockets.on('connection', (socket, { url, socket: connection }) => {
      if (url === '/') return socket.send(Buffer.from(String(this.now())))
      const known = this.#versions.get(url) ?? { time: this.now(), subscribers: 0 }
      if (known.subscribers++ === 0 && this.#options.forgetsVersions) known.time = this.now()
      this.#versions.set(url, known)
      // Like ooo, it ends a subscription before it closes the connection.
      let isOpen = true
      const end = () => {
        if (isOpen) known.subscribers--
        isOpen = false
      }
      connection.prependOnceListener('end', end).once('close', end)
      const version = known.time.toString(16)
      socket.send(`{"snapshot":true,"version":"${version}","data":{"created":0}}`)
    })
  }

  protected clock(): bigint {
    return BigInt(Date.now() + (this.#options.clockOffsetMs ?? 0)) * 1_000_000n
  }

  protected async send({ url, ...request }: PeerRequest): Promise<HttpAnswer> {
    const answer = await fetch(url, request)
    return { status: answer.status, body: await answer.text() }
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '' } = request
    this.requests.push(`${method} ${url}`)
    let body = ''
    for await (const chunk of request) body += String(chunk)
    for (const [start, { status, body: said }] of this.broken) {
      if (`${method} ${url}`.startsWith(start)) return void response.writeHead(status).end(said)
    }
    const answer = await this.answer({
      method: method as PeerRequest['method'],
      url: this.url + url,
      headers: { [ORIGINATOR_HEADER]: String(request.headers[ORIGINATOR_HEADER] ?? '') },
      body,
    })
    response.writeHead(answer.status).end(answer.body)
  }
}
