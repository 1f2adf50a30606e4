import type { HttpAnswer, HttpClient } from '../../features/pivot/protocol/http.ts'
import type { Network } from '../network.ts'
import type { Process } from '../process.ts'
import type { PeerRequest } from './go-server.ts'

/** The HTTP connect timeout, the same for Go servers and Skerry. */
const CONNECT_LIMIT_MS = 500

export interface HttpServer {
  readonly process: Process
  readonly answer: (request: PeerRequest, fromHost: string) => Promise<HttpAnswer>
}

/** HTTP over the simulated network. Processes are named after their hosts. A partition loses requests and responses. */
export class Http {
  readonly network: Network
  readonly #servers = new Map<string, HttpServer & { readonly run: string }>()
  /** The requests in flight. Maps the function that fails each request to the process that serves it. */
  readonly #unanswered = new Map<() => void, Process>()
  #runs = 0

  constructor(network: Network) {
    this.network = network
  }

  listen(server: HttpServer): void {
    this.#servers.set(server.process.name, { ...server, run: `run${++this.#runs}` })
  }

  kill(process: Process): void {
    process.kill()
    this.network.abandon(process, false)
    for (const [fail, server] of this.#unanswered) if (server === process) fail()
  }

  client(from: Process): HttpClient {
    return {
      request: (request) => this.request(from, request),
      processAt: async (url) => this.#reached(from, url)?.run,
      close: async () => undefined,
    }
  }

  request(from: Process, request: PeerRequest): Promise<HttpAnswer> {
    const { network } = this
    const label = `${from.name} ${request.method} ${request.url} ${request.body ?? ''}`
    return new Promise((resolve, reject) => {
      const fail = (): void => {
        this.#unanswered.delete(fail)
        from.at(CONNECT_LIMIT_MS, `failed: ${label}`, () => reject(new Error('no connection')))
      }
      from.at(network.delay(), label, () => {
        const server = this.#reached(from, request.url)
        if (server === undefined) return fail()
        this.#unanswered.set(fail, server.process)
        void server.answer(request, from.name).then((answer) => {
          if (this.#reached(from, request.url) !== server) return fail()
          this.#unanswered.delete(fail)
          from.at(network.delay(), `${answer.status} to ${label}`, () => resolve(answer))
        })
      })
    })
  }

  #reached(from: Process, url: string) {
    const { hostname } = new URL(url)
    const server = this.#servers.get(hostname)
    const isThere = server?.process.alive && !this.network.isBlocked(from.name, hostname)
    return isThere ? server : undefined
  }
}
