import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Server } from 'node:net'
import { skerryError } from '../../core/errors.ts'
import { addressOf, ClientCounts } from './client.ts'

/** The window of the rate limit. */
const WINDOW_MS = 60_000

/** The most addresses tracked; the least recently seen are evicted. */
const MAX_ADDRESSES = 10_000

export interface LimitOptions {
  readonly maxRequestsPerMinute: number
  readonly maxConnections: number
  readonly maxConnectionsPerAddress: number
}

/** Enforces the limits on request rate and connections. */
export class Limits {
  readonly #options: LimitOptions
  #limiter: ReturnType<FastifyInstance['createRateLimit']> | undefined

  constructor(options: LimitOptions) {
    this.#options = options
  }

  /** Installs the connection limit and the request rate limit on `app`. The limits apply to all callers. */
  guard(app: FastifyInstance): void {
    this.#boundConnections(app.server)
    const { maxRequestsPerMinute: max } = this.#options
    if (max === 0) return
    void app.register(import('@fastify/rate-limit'), {
      global: false,
      max,
      timeWindow: WINDOW_MS,
      cache: MAX_ADDRESSES,
      keyGenerator: ({ ip }) => addressOf(ip),
    })
    app.after(() => (this.#limiter = app.createRateLimit()))
    app.addHook('onRequest', async (request, reply) => {
      // A rate-limited load balancer would consider the node down.
      if (request.raw.url === '/readyz') return
      const waitSeconds = await this.#waitSeconds(request)
      if (waitSeconds === 0) return
      void reply.header('retry-after', waitSeconds)
      throw skerryError('RATE_LIMITED', max)
    })
  }

  /**
   * Counts a WebSocket upgrade or write against the rate limit, since those bypass Fastify's hooks. Returns undefined
   * instead of a promise if no limit is set.
   * @throws SKERRY_RATE_LIMITED
   */
  count(remote: string | undefined): Promise<void> | undefined {
    if (this.#limiter === undefined) return undefined
    // The limiter accepts only Fastify requests, and does not document that it reads just these fields. package.json
    // admits only the versions with which `test/server/limits.test.ts` has passed.
    const request = { ip: remote, routeOptions: { config: {} } } as FastifyRequest
    return this.#waitSeconds(request).then((seconds) => {
      if (seconds > 0) throw skerryError('RATE_LIMITED', this.#options.maxRequestsPerMinute)
    })
  }

  async #waitSeconds(request: FastifyRequest): Promise<number> {
    const found = await this.#limiter!(request)
    return found.isAllowed || !found.isExceeded ? 0 : Math.max(1, found.ttlInSeconds)
  }

  /** Limits the number of connections, in total and per address. Excess ones are closed without a response. */
  #boundConnections(server: Server): void {
    const { maxConnections, maxConnectionsPerAddress } = this.#options
    server.maxConnections = maxConnections
    const held = new ClientCounts(maxConnectionsPerAddress)
    server.on('connection', (socket) => {
      const address = addressOf(socket.remoteAddress)
      if (held.take(address)) socket.once('close', () => held.release(address))
      else socket.destroy()
    })
  }
}
