import type { FastifyServerOptions } from 'fastify'
import { createServer, type RequestListener, type Server, type ServerOptions } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { TlsOptions } from 'node:tls'
import { oneAtATime } from './pipelined.ts'
import { asksForWebSocket } from './request.ts'

export interface ListenerOptions {
  readonly http: ServerOptions
  /** The server's TLS settings; undefined for plain HTTP. */
  readonly tls: TlsOptions | undefined
  /** Called if a connection can't be accepted, for instance with too many open files. */
  readonly failed: (error: Error) => void
  /** Wraps Fastify's request handler, to run code around each request. That is cheaper than a Fastify hook. */
  readonly around: (handle: RequestListener) => RequestListener
}

/** Returns a function that creates the HTTP or HTTPS server for Fastify. */
export function listenerFactory({ http, tls, failed, around }: ListenerOptions) {
  return (handle: RequestListener, { keepAliveTimeout }: FastifyServerOptions): Server => {
    const listener = around(oneAtATime(handle))
    const options: ServerOptions = { ...http, shouldUpgradeCallback: asksForWebSocket }
    const server = tls
      ? createSecureServer({ ...tls, ...options }, listener)
      : createServer(options, listener)
    // Errors before `listening` reject `listen()` instead.
    server.once('listening', () => server.on('error', failed))
    server.keepAliveTimeout = keepAliveTimeout!
    // Node counts a connection as idle while its response is still being flushed, and would cut it off. The node's
    // own stop waits for responses, and then closes all connections. Node has no option for this, and its `close()`
    // calls this method; `test/server/stop.test.ts` shows whether it still does.
    server.closeIdleConnections = () => undefined
    return server
  }
}

/** The timeout for receiving the headers of a request. */
const MAX_HEADERS_MS = 60_000

/** The longest interval between Node's checks for timed-out requests. */
const MAX_CHECK_MS = 10_000

/** The number of checks for expired requests per request timeout. More checks detect them sooner. */
const CHECKS = 10

/**
 * Node's timeouts for receiving a request.
 * @param requestTimeoutMs the limit for headers and body together
 */
export function httpTimeouts(requestTimeoutMs: number): ServerOptions {
  return {
    requestTimeout: requestTimeoutMs,
    headersTimeout: Math.min(MAX_HEADERS_MS, requestTimeoutMs),
    connectionsCheckingInterval: Math.min(MAX_CHECK_MS, Math.ceil(requestTimeoutMs / CHECKS)),
  }
}
